"""An Optax transformation as a loop: a generator that asks ``w`` for the workers' mean gradient and yields its model.

``w`` answers with prepared gradients, and records where they were asked for.  ``_Tree`` converts between its flat list
of tensors and the nested parameters that Optax expects.
"""

import logging
from collections.abc import Iterator, Sequence

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._conformance.loops import Code, Tensors, Workers, silenced
from verify_rates.solvers._conformance.model import Layout

with later():
    import jax
    import optax


class _Tree:
    """The tensors as Flax names them: ``{"hidden": {"kernel": ..., "bias": ...}, ...}``, or as a list."""

    def __init__(self, w: Workers) -> None:
        self.dtype = w.script.dtype
        self.is_named = w.script.model.layout not in (Layout.LISTED, Layout.VECTORS)
        self.paths = [self._path(name, shape) for name, shape in w.script.model.shapes(w.d).items()]

    @staticmethod
    def _path(name: str, shape: tuple[int, ...]) -> tuple[str, str]:
        layer, kind = name.split(".")
        if kind == "bias":
            return layer, kind
        return layer, "kernel" if len(shape) > 1 else "scale"

    def of(self, parts: Sequence[Tensors]) -> Tensors:
        arrays = [jax.numpy.asarray(part, self.dtype) for part in parts]
        if not self.is_named:
            return arrays
        layers: dict[str, dict[str, Tensors]] = {}
        for (layer, kind), array in zip(self.paths, arrays, strict=True):
            layers.setdefault(layer, {})[kind] = array
        return layers

    def parts(self, tree: Tensors) -> list[Tensors]:
        return [tree[layer][kind] for layer, kind in self.paths] if self.is_named else list(tree)


def _inner_state(state: Code, kind: type) -> Code:
    """The first state of this kind in a chain or a wrapper; None if there is none."""
    leaves = jax.tree.leaves(state, is_leaf=lambda node: isinstance(node, kind))
    return next((leaf for leaf in leaves if isinstance(leaf, kind)), None)


def transformation_loop(transformation: Code, x0: np.ndarray, w: Workers) -> Iterator[Tensors]:
    """The model of lookahead is its fast one, and that of a schedule-free optimiser is the point that is evaluated."""
    with jax.enable_x64(w.script.dtype == "float64"):
        tree = _Tree(w)
        parameters = tree.of(list(w.tensors(x0).values()))
        with silenced(logging.getLogger("absl")):  # lookahead warns of plain parameters
            state = transformation.init(parameters)
        looks_ahead = _inner_state(state, optax.LookaheadState) is not None
        if looks_ahead:
            parameters = optax.LookaheadParams.init_synced(parameters)
        point = parameters.fast if looks_ahead else parameters
        is_schedule_free = _inner_state(state, optax.contrib.ScheduleFreeState) is not None
        update = jax.jit(transformation.update)  # as in training; otherwise Muon's loop is compiled in every step
        while True:
            gradient = tree.of(w.mean_grad(tree.parts(point)))
            try:
                updates, state = update(gradient, state, parameters)
            except TypeError, IndexError:  # JAX cannot trace it
                update = transformation.update
                updates, state = update(gradient, state, parameters)
            parameters = optax.apply_updates(parameters, updates)
            model = point = parameters.fast if looks_ahead else parameters
            if is_schedule_free:
                free = _inner_state(state, optax.contrib.ScheduleFreeState)
                model = optax.contrib.schedule_free_eval_params(free, point)
            yield tree.parts(model)
