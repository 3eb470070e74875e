"""The worker as a PyTorch optimiser.  Each ``step`` hands in one gradient, and moves the model to the next point."""

from __future__ import annotations

import atexit
import secrets
import sys
import time
import warnings
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NoReturn, TypeVar

import torch
from torch import Tensor
from torch.optim.optimizer import ParamsT, StateDict

from verify_rates._training import buffers, checkpoints
from verify_rates._training.averages import Averages
from verify_rates._training.codes import code_of
from verify_rates._training.collectives import Direct, Stock
from verify_rates._training.mailbox import Activity, Label, Mailbox, RankError, as_bytes
from verify_rates._training.operations import Operations
from verify_rates._training.parameters import Parameters
from verify_rates._training.settings import Settings, checksum, first_difference
from verify_rates._training.summary import Link, Summary, Totals, summarise
from verify_rates._training.values import Scope
from verify_rates._training.worker import Worker
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.torch_arrays import TorchArrays
from verify_rates.solvers._tracing.graph import Hyper

Loss = TypeVar("Loss")


class TorchOptimizer(torch.optim.Optimizer):
    """What :func:`verify_rates.torch_optimizer` returns."""

    _step_supports_amp_scaling = True  # a GradScaler then calls ``step`` also after an overflow, and says so

    def __init__(self, parameters: ParamsT, settings: Settings) -> None:
        self._settings = settings
        super().__init__(parameters, settings.defaults())
        self._parameters = Parameters([group["params"] for group in self.param_groups])
        self._calls = 0
        self._digest = 0
        self._has_started = False
        self._is_averaged = False
        self._totals = Totals()
        self._after_last_step: Totals | None = None
        self._seconds_in_step = 0.0
        self._mailbox = Mailbox(settings.timeout)
        self._direct = Direct(self._mailbox)
        if self._mailbox.others:
            atexit.register(self._at_exit)
        with self._activity(Activity.START):
            self._parameters.refuse_ddp()
            self._compare_settings()
            self._stock = Stock(self._direct) if settings.collective == "gloo" and self._mailbox.others else None
            self._copy_rank_0()
            self._begin_at_model()
            self._digest = self._direct.gather_data(secrets.randbits(32))[0]  # it tells this run's checkpoints apart

    def add_param_group(self, param_group: dict[str, object]) -> None:
        if hasattr(self, "_parameters"):
            raise UsageError("parameters cannot join a run; give all groups at once, or make a new optimiser.")
        self._settings.check_group(param_group)
        super().add_param_group(param_group)

    @contextmanager
    def _activity(self, activity: Activity) -> Iterator[None]:
        """An error in here leaves half a step, so it ends the run on all ranks."""
        self._mailbox.label = Label(activity, self._calls, self._digest)
        try:
            self._mailbox.heartbeat()
            full_precision = torch.autocast(self._parameters.device.type, enabled=False)
            with torch.inference_mode(False), torch.no_grad(), full_precision:
                yield
        except BaseException as error:
            self._mailbox.fail(f"rank {self._mailbox.rank} has stopped with {type(error).__name__}: {error}")
            self._close()
            if isinstance(error, ZeroDivisionError):
                advice = "if that is the learning rate, let its schedule stay above 0"
                raise UsageError(f"the step of {self._settings.method.name} divides by 0; {advice}.") from error
            raise

    def _require_training(self, call: str) -> None:
        if self._is_averaged:
            raise UsageError(f"{call} cannot be called inside `with averaged()`; call it after that block.")
        if self._mailbox.is_closed and not self._mailbox.fault:
            raise UsageError(f"{call} cannot be called after finish(); make a new optimiser.")

    # --- the start ---

    def _compare_settings(self) -> None:
        settings = self._settings
        self._description = settings.description(self._parameters, self._mailbox.n)
        of_this_launch = {
            name: str(getattr(settings, name)) for name in ("collective", "wire_dtype", "seed", "timeout")
        }
        options = {name: str([float(group[name]) for group in self.param_groups]) for name in settings.defaults()}
        options["the names of the parameters"] = checksum([group.get("param_names") for group in self.param_groups])
        first, *others = self._direct.gather_data(self._description | of_this_launch | options)
        for rank, other in enumerate(others, 1):
            if difference := first_difference(first, other):
                raise RankError(f"rank 0 and rank {rank} differ in {difference}; all ranks need the same.")

    def _copy_rank_0(self, only_frozen: bool = False) -> bool:
        """Return whether any weights differed.  Only those travel, since a model may take minutes on a slow link."""
        if not self._mailbox.others:
            return False
        tensors = [tensor for tensor in self._parameters.tensors if not (only_frozen and tensor.requires_grad)]
        first, *others = self._direct.gather_data([zlib.crc32(as_bytes(tensor).numpy().data) for tensor in tensors])
        for rank, checksums in enumerate(others, 1):
            if checksums != first and sorted(checksums) == sorted(first):
                raise RankError(f"rank 0 and rank {rank} list their parameters in different orders; avoid sets.")
        different = [tensor for tensor, *sums in zip(tensors, first, *others, strict=True) if len(set(sums)) > 1]
        self._direct.broadcast(different)
        return bool(different)

    def _new_worker(self) -> None:
        settings, parameters = self._settings, self._parameters
        xp = TorchArrays(parameters.dtype, parameters.device)
        codes = [code_of(compressor, parameters.d, xp) for compressor in settings.compressors(parameters)]
        uplink, downlink = codes or (None, None)
        matrices = settings.matrices(self._mailbox.n)
        averages = Averages(self._direct, self._stock or self._direct, uplink, matrices, settings.wire_dtype)
        operations = Operations(averages, downlink, parameters.shapes, parameters.d, xp, settings.seed)
        self._worker = Worker(settings.method, self._hypers, parameters.sizes, operations, parameters.read())

    def _begin_at_model(self) -> None:
        self._new_worker()
        self._move_to(self._worker.advance())

    def _move_to(self, point: Tensor) -> None:
        self._point = point
        self._parameters.write(point)

    def _start(self) -> bool:
        """Take up weights that were loaded since construction.  Return whether the gradients are still valid."""
        parameters = self._parameters
        parameters.refuse_ddp()
        is_changed = not parameters.equal(self._point) or parameters.device != self._point.device
        are_changed = self._direct.gather_data(is_changed)  # its label compares the ranks' checkpoints
        if self._calls:
            return True
        have_differed = self._copy_rank_0(only_frozen=not any(are_changed))
        if any(are_changed):
            weights = parameters.read()
            self._worker.discard()
            self._begin_at_model()
            have_differed |= not all(self._direct.gather_data(parameters.equal(weights)))
        if have_differed:
            notice = "weights were loaded after the optimiser was made, and all ranks now start from those of rank 0"
            warnings.warn(f"{notice}; gradients that were taken elsewhere are dropped.", stacklevel=2)
        return not have_differed

    def _require_weights(self, weights: Tensor) -> None:
        self._parameters.require_same_frozen()
        if not self._parameters.equal(weights):
            raise UsageError(
                "the model's weights were changed outside the optimiser during the run; "
                "load them before the first step, load the optimiser's checkpoint last, or make a new optimiser."
            )

    # --- training ---

    def _hypers(self, t: int) -> list[Hyper]:
        """They also enter the label of all later messages, so ranks with different schedules cannot drift apart."""
        hypers = self._settings.hypers(self.param_groups, t)
        numbers = [float(value) for h in hypers for value in h] + self._settings.added_decays(self.param_groups)
        self._digest = zlib.crc32(repr(numbers).encode(), self._digest)
        self._mailbox.label = self._mailbox.label._replace(digest=self._digest)
        return hypers

    def step(self, closure: Callable[[], Loss] | None = None) -> Loss | None:  # type: ignore[override]
        """Use the gradients, and move the model to the point at which the method wants the next ones."""
        self._require_training("step()")
        with torch.enable_grad():
            loss = closure() if closure else None
        if not self._has_started:
            with self._activity(Activity.START):
                self._has_started = True
                if not self._start():
                    return loss
        if getattr(self, "found_inf", False):
            with self._activity(Activity.SKIP):
                self._direct.gather_data(None)
            return loss
        entered = time.monotonic()
        with self._activity(Activity.STEP):
            self._require_weights(self._point)
            decays = self._settings.added_decays(self.param_groups)
            self._worker.take_gradient(self._parameters.gradient(decays, getattr(self, "grad_scale", None)))
            self._move_to(self._worker.advance())
        self._calls += 1
        self._seconds_in_step += time.monotonic() - entered
        before, self._after_last_step = self._after_last_step, self._counters()
        if before:
            self._totals.add_gain(before, self._after_last_step)
        return loss

    @contextmanager
    def averaged(self) -> Iterator[None]:
        """Inside this block the model holds the workers' mean of x.  All ranks must enter it; the run is unchanged."""
        self._require_training("averaged()")
        with self._off_the_clock():
            with self._activity(Activity.AVERAGE):
                weights = self._point if self._calls else self._parameters.read()
                mean = self._write_average()
            self._is_averaged = True
            try:
                yield
                self._require_weights(mean)
            finally:
                self._is_averaged = False
                with torch.no_grad():
                    self._parameters.write(weights)

    def _write_average(self) -> Tensor:
        if not self._calls:  # the model is the start, and may have been loaded since construction
            self._copy_rank_0()
            return self._parameters.read()
        self._require_weights(self._point)
        x = self._worker.progress.model
        rows = x.get().reshape(-1, self._parameters.d)
        mean = self._direct.total(rows[0] / self._mailbox.n)() if x.scope == Scope.OWN else rows.mean(0)
        self._parameters.write(mean)
        return mean

    def finish(self) -> None:
        """Leave the workers' mean of x in the model, and end all communication.  All ranks must call it."""
        if self._mailbox.is_closed and not self._mailbox.fault:
            return
        self._require_training("finish()")
        with self._activity(Activity.FINISH):
            self._write_average()
            self._take_leave()

    def _take_leave(self) -> None:
        self._direct.gather_data(None)  # its label compares the numbers of steps
        self._worker.discard()
        self._close()

    def _close(self) -> None:
        atexit.unregister(self._at_exit)
        self._mailbox.close()
        buffers.spare.clear()

    def _at_exit(self) -> None:
        """The program has not called ``finish``, but the others may still need this rank."""
        if hasattr(sys, "last_value"):
            self._mailbox.fail(f"rank {self._mailbox.rank} has stopped with {sys.last_value!r}.")
            self._close()
        else:
            with self._activity(Activity.FINISH):
                self._take_leave()

    # --- checkpoints ---

    def __getstate__(self) -> NoReturn:
        raise UsageError("this optimiser cannot be copied or pickled; use its state_dict().")

    def state_dict(self) -> StateDict:
        """This rank's state, with the model and the messages under way.  Every rank saves its own."""
        if not self._is_averaged:
            self._require_training("state_dict()")
            if self._calls:
                self._require_weights(self._point)
        with self._off_the_clock(), self._activity(Activity.STEP):
            own = {
                "format": checkpoints.FORMAT,
                "settings": self._description | {"the rank": str(self._mailbox.rank)},
                "calls": self._calls,
                "digest": self._digest,
                "weights": self._point if self._calls else self._parameters.read(),
                "worker": checkpoints.state_of(self._worker),
            }
        return super().state_dict() | own

    def load_state_dict(self, state_dict: StateDict) -> None:
        """Go on from this rank's checkpoint.  It also sets the model's trained weights."""
        self._require_training("load_state_dict()")
        if not isinstance(state_dict, dict):
            raise UsageError(f"load_state_dict takes what torch.load returns, not a {type(state_dict).__name__}.")
        if (stored := state_dict.get("format")) != checkpoints.FORMAT:
            raise UsageError(f"this state has the format {stored!r}, but the optimiser reads {checkpoints.FORMAT!r}.")
        own = self._description | {"the rank": str(self._mailbox.rank)}
        if difference := first_difference(state_dict["settings"], own):
            raise UsageError(f"the checkpoint and this optimiser differ in {difference}; they need the same.")
        super().load_state_dict(state_dict)
        with self._activity(Activity.START):
            self._worker.discard()
            self._new_worker()
            checkpoints.restore(self._worker, state_dict["worker"], self._parameters.device)
            self._point = self._worker.advance()
            self._parameters.write(state_dict["weights"])
        self._calls, self._digest = state_dict["calls"], state_dict["digest"]
        self._after_last_step = None
        self._has_started = False

    # --- the clock ---

    def _counters(self) -> Totals:
        sent = self._direct.bytes_sent + (self._stock.bytes_sent if self._stock else 0)
        times = time.monotonic(), self._seconds_in_step, self._mailbox.seconds_waited
        return Totals(self._calls, self._worker.progress.t, *times, sent)

    @contextmanager
    def _off_the_clock(self) -> Iterator[None]:
        before, last = self._counters(), self._after_last_step
        self._after_last_step = None  # so that a pause within this one does not count twice
        yield
        if last:
            last.add_gain(before, self._counters())
        self._after_last_step = last

    def summary(self, latency: Link | None = None, bandwidth: Link | None = None) -> Summary:
        """This rank's time, waiting and bytes a step, and the compressor's real delta.  It sends nothing.

        With the one-way latency and the bandwidth, or the logs of ping and iperf3, it adds the predicted time.
        """
        return summarise(self._totals, self._settings, self._parameters, self._worker, latency, bandwidth)
