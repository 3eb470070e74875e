"""Gradients through a backward pass that is written in Python, such as that of a reentrant checkpoint.

Such a pass reaches weights that the graph of the loss does not show.  ``autograd.grad`` and ``backward(inputs=...)``
give them no gradient; only a plain ``backward()`` does.
"""

from collections.abc import Iterator, Sequence

from verify_rates._support.lazy_imports import later

with later():
    import torch


def _nodes_of(loss: torch.Tensor) -> Iterator[object]:
    seen = set()
    left = [loss.grad_fn]
    while left:
        node = left.pop()
        if node is not None and node not in seen:
            seen.add(node)
            left += [earlier for earlier, _ in node.next_functions]
            yield node


def leaves_of(loss: torch.Tensor) -> list[torch.Tensor]:
    """Return the tensors for which the graph of the loss shows a gradient."""
    return [node.variable for node in _nodes_of(loss) if hasattr(node, "variable")]


def may_hide_weights(loss: torch.Tensor) -> bool:
    return any(isinstance(node, torch.autograd.function.BackwardCFunction) for node in _nodes_of(loss))


def run_backward(loss: torch.Tensor, weights: Sequence[torch.Tensor]) -> list[torch.Tensor | None]:
    """Return the gradients that ``loss.backward()`` gives these weights, and put every leaf's ``grad`` back."""
    before = {leaf: leaf.grad for leaf in (*weights, *leaves_of(loss))}
    for leaf in before:
        leaf.grad = None
    try:
        torch.autograd.backward(loss, inputs=None if may_hide_weights(loss) else weights)
        return [weight.grad for weight in weights]
    finally:
        for leaf, gradient in before.items():
            leaf.grad = gradient
