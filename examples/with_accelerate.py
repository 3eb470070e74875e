"""``vr.torch_optimizer`` under Accelerate.  Use this class in place of its own:

    accelerator = Accelerator()
    opt = vr.torch_optimizer("diloco", model.parameters(), {"lr": 1e-3, "H": 25})
    model, opt, loader = accelerator.prepare(model, opt, loader)
    ...  # your loop, with save_state(folder) and load_state(folder) on all ranks, which share that folder
    opt.optimizer.finish()

It uses private attributes, and is tested with Accelerate 1.16.
"""

from contextlib import contextmanager

import accelerate
import torch


class Accelerator(accelerate.Accelerator):
    """It leaves out DDP, saves the averaged model, and keeps a state for each rank."""

    @property
    def dispatch_batches(self):
        """Unless you ask for it, rank 0 does not read a stream for all ranks and send them every batch."""
        return bool(self.dataloader_config.dispatch_batches)

    def prepare_model(self, model, device_placement=None, evaluation_mode=False):
        # This mode keeps the placement, autocast and compilation, and leaves out only the wrapper.
        return super().prepare_model(model, device_placement, evaluation_mode=True)

    @contextmanager
    def _optimizer_set_aside(self):
        """Accelerate would save only rank 0's state, and give it to all ranks."""
        wrapped = self._optimizers.pop()
        try:
            yield wrapped.optimizer
        finally:
            self._optimizers.append(wrapped)

    def save_state(self, output_dir=None, **options):
        with self._optimizer_set_aside() as opt, opt.averaged():
            folder = super().save_state(output_dir, **options)
        buffers = [dict(model.named_buffers()) for model in self._models]
        torch.save((opt.state_dict(), buffers), f"{folder}/rank{self.process_index}.pt")
        self.wait_for_everyone()
        return folder

    def load_state(self, input_dir, **options):
        with self._optimizer_set_aside() as opt:
            super().load_state(input_dir, **options)
        state, buffers = torch.load(f"{input_dir}/rank{self.process_index}.pt", map_location="cpu")
        for model, own in zip(self._models, buffers, strict=True):
            model.load_state_dict(own, strict=False)
        opt.load_state_dict(state)
