"""Every public function explains its arguments, says what it returns, and has an example.

``test_layout.py`` runs the examples.
"""

import ast
import builtins
import doctest
import inspect

import pytest
from example_world import OF_OPERATIONS, within_a_step

import verify_rates as vr
from verify_rates import testing
from verify_rates._support.docstrings import described, with_parameters

PUBLIC = {name: getattr(module, name) for module in (vr, testing) for name in module.__all__}
FUNCTIONS = {name: value for name, value in PUBLIC.items() if inspect.isfunction(value)}


def undefined_names(examples):
    """What the examples use, but neither import nor define."""
    nodes = list(ast.walk(ast.parse("".join(example.source for example in examples))))
    names = [node for node in nodes if isinstance(node, ast.Name)]
    defined = {node.id for node in names if isinstance(node.ctx, ast.Store)}
    defined |= {node.asname or node.name for node in nodes if isinstance(node, ast.alias)}
    defined |= {node.name for node in nodes if isinstance(node, ast.FunctionDef | ast.ClassDef)}
    defined |= {node.arg for node in nodes if isinstance(node, ast.arg)}
    return {node.id for node in names} - defined - set(dir(builtins))


def faults(function):
    text = inspect.getdoc(function) or ""
    examples = doctest.DocTestParser().get_examples(text)
    arguments = inspect.signature(function).parameters
    given = within_a_step().keys() if function.__module__.startswith(OF_OPERATIONS) else set()
    found = [f"no entry for {name}" for name in arguments if name not in described(text)]
    found += [f"the example lacks {name}" for name in sorted(undefined_names(examples) - given)]
    if "\nReturns\n-------\n" not in text:
        found.append("no section Returns")
    if not any(function.__name__ in example.source for example in examples):
        found.append("no example")
    return found


@pytest.mark.slow
@pytest.mark.parametrize("name", FUNCTIONS)
def test_the_docstring_is_complete(name):
    assert not faults(FUNCTIONS[name])


def test_each_fault_is_found():
    def careless(size, rate):
        """It mentions the size and the rate.

        Parameters
        ----------
        size : in bytes.

        >>> np.ones(2)
        """

    assert faults(careless) == ["no entry for rate", "the example lacks np", "no section Returns", "no example"]


def test_an_added_argument_joins_the_others():
    text = "Summary.\n\n    Parameters\n    ----------\n    a, b : old.\n\n    Returns\n"
    assert with_parameters(text, {"b": "again.", "c": "new."}) == text.replace("old.", "old.\n    c : new.")
