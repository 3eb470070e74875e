"""What the folder of the checker of rates may rest on."""

import ast
import sys
from pathlib import Path

from verify_rates.proofs_check import _checker

NODES = [
    node for file in Path(_checker.__file__).parent.rglob("*.py") for node in ast.walk(ast.parse(file.read_text()))
]


def test_it_imports_the_standard_library_and_the_checker_of_single_certificates():
    modules = {node.module for node in NODES if isinstance(node, ast.ImportFrom)}
    modules |= {name.name for node in NODES if isinstance(node, ast.Import) for name in node.names}
    foreign = {name for name in modules if name.partition(".")[0] not in sys.stdlib_module_names}
    outside = {name for name in foreign if not name.startswith(_checker.__name__)}
    assert outside == {"verify_rates.proofs_check.checker"}


def test_it_only_compares_seals():
    compared = [side for node in NODES if isinstance(node, ast.Compare) for side in node.comparators]
    seals = [node for node in NODES if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "seal"]
    assert seals and all(call in compared for call in seals)


def test_no_class_name_occurs_twice():
    names = [node.name for node in NODES if isinstance(node, ast.ClassDef)]
    assert len(names) == len(set(names))


def test_only_checkers_stand_at_the_top_of_the_folder():
    trusted = ("verify_rates.proofs_check._checker", "verify_rates.proofs_check.checker")
    for file in Path(_checker.__file__).parents[1].glob("[!_]*.py"):
        nodes = list(ast.walk(ast.parse(file.read_text())))
        modules = {node.module for node in nodes if isinstance(node, ast.ImportFrom)}
        modules |= {name.name for node in nodes if isinstance(node, ast.Import) for name in node.names}
        foreign = {name for name in modules if name.partition(".")[0] not in sys.stdlib_module_names}
        assert file.name.endswith("checker.py")
        assert [name for name in foreign if not name.startswith(trusted)] == [], file.name
