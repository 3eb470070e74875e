"""The buffers of a model, such as batch norm's statistics.  No step changes them, so each rank has its own."""

from collections.abc import Mapping, Sequence

import torch
from torch import Tensor

from verify_rates._training.exchange.collectives import Direct
from verify_rates._training.exchange.mailbox import tensor_checksum

STATISTICS = ("running_mean", "running_var")


class ModelBuffers:
    """Those of the modules that hold some of the tensors.  ``weight`` is this rank's ``n p_i``."""

    def __init__(self, modules: Sequence[torch.nn.Module], tensors: Sequence[Tensor], direct: Direct, weight: float):
        places = {tensor: place for place, tensor in enumerate(tensors)}

        def label(module: torch.nn.Module) -> tuple[int, int, str]:
            """It is the same on all ranks.  The smallest modules come first, so a wrapper renames no buffer."""
            first = min(places.get(tensor, len(places)) for tensor in module.parameters())
            return len(list(module.modules())), first, type(module).__name__

        self.modules = {label(module): module for module in sorted(modules, key=label)}
        self.direct = direct
        self.weight = weight

    def _by_name(self) -> dict[str, Tensor]:
        """A module may replace a buffer at any time, as ``to`` does."""
        names: dict[Tensor, str] = {}
        for label, module in self.modules.items():
            for name, buffer in module.named_buffers():
                names.setdefault(buffer, f"{label} {name}")
        return {name: buffer for buffer, name in names.items() if buffer.layout is torch.strided}

    def unify(self, pools: bool) -> dict[str, Tensor]:
        """Give all ranks the buffers of rank 0, or with ``pools`` the weighted mean of the statistics.

        Return this rank's own, where they differed.  A buffer whose shape differs is a cache, and stays.
        """
        own = self._by_name()
        marks = self.direct.gather_data({f"{name} {b.shape} {b.dtype}": tensor_checksum(b) for name, b in own.items()})
        replaced = {}
        for name, buffer in sorted(own.items()):
            checksums = {of_rank.get(f"{name} {buffer.shape} {buffer.dtype}") for of_rank in marks}
            if None not in checksums and len(checksums) > 1:
                replaced[name] = buffer.clone()
        pooled = [name for name in replaced if pools and name.endswith(STATISTICS)]
        shares = [own[name].to("cpu", torch.float64).flatten() * (self.weight / self.direct.n) for name in pooled]
        for name, wait in zip(pooled, list(map(self.direct.total, shares)), strict=True):
            own[name].copy_(wait().view_as(own[name]))
        self.direct.broadcast([own[name] for name in replaced if name not in pooled])
        return replaced

    @torch.no_grad()
    def restore(self, stored: Mapping[str, Tensor]) -> None:
        for name, buffer in self._by_name().items() if stored else ():
            if name in stored and stored[name].shape == buffer.shape:
                buffer.copy_(stored[name])
