"""Under each framework, a tiny Llama trains as in the plain loop, resumes exactly, and takes its local steps alone."""

import os
import runpy
from pathlib import Path

import pytest
import torch
import torch.distributed as dist
from ranks import on_ranks, weights
from torch.utils.data import DataLoader

import verify_rates as vr

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).parents[2] / "examples"
STEPS, SAVED, BATCH = 14, 7, 2  # the checkpoint ends an epoch, and lies inside a round
TOKENS = torch.randint(64, (2 * SAVED * BATCH, 9), generator=torch.Generator().manual_seed(0))
DATA = [{"input_ids": row, "labels": row} for row in TOKENS]


class Run:
    """A new model, and what is seen of its training."""

    def __init__(self):
        import transformers

        torch.manual_seed(0)
        sizes = {"hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2}
        self.model = transformers.LlamaForCausalLM(transformers.LlamaConfig(vocab_size=64, use_cache=False, **sizes))
        self.batches, self.collectives, self.evaluated = [], [], {}
        self.model.register_forward_pre_hook(self.record, with_kwargs=True)

    def record(self, model, _, batch):
        if model.training:
            self.batches.append(batch["input_ids"])
            self.collectives.append(dist.group.WORLD._get_sequence_number_for_group())
        else:
            self.evaluated[len(self.batches)] = weights(model)

    def optimisers(self):
        opt = vr.torch_optimizer("diloco", self.model.parameters(), {"lr": 0.01, "H": 4, "weight_decay": 0.1})
        return opt, torch.optim.lr_scheduler.LambdaLR(opt, lambda t: t / (1 + t))


def plain_loop(batches):
    run = Run()
    opt, scheduler = run.optimisers()
    for step, tokens in enumerate(batches, 1):
        opt.zero_grad()
        run.model(input_ids=tokens, labels=tokens).loss.backward()
        torch.nn.utils.clip_grad_norm_(run.model.parameters(), 1.0)
        opt.step()
        scheduler.step()
        if step == SAVED:
            with opt.averaged():
                middle = weights(run.model)
    opt.finish()
    return middle, weights(run.model)


def with_trainer(example, run, folder, resumes):
    """Each rank is a host with its own disk."""
    import transformers
    from safetensors.torch import load_file

    own = folder / str(dist.get_rank())
    args = transformers.TrainingArguments(
        str(own),
        use_cpu=True,
        max_steps=STEPS,
        per_device_train_batch_size=BATCH,
        save_steps=SAVED,
        save_on_each_node=True,
        eval_strategy="steps",
        eval_steps=SAVED,
        disable_tqdm=True,
    )
    trainer = example["Trainer"](
        run.model, args, train_dataset=DATA, eval_dataset=DATA[:4], optimizers=run.optimisers()
    )
    if resumes:
        (own / f"checkpoint-{STEPS}" / "complete").unlink()  # as if it was killed while saving
    trainer.train(resume_from_checkpoint=trainer.last_checkpoint())
    return load_file(folder / f"0/checkpoint-{SAVED}/model.safetensors")


def with_accelerate(example, run, folder, resumes):
    from safetensors.torch import load_file

    accelerator = example["Accelerator"](cpu=True, step_scheduler_with_optimizer=False)
    model, opt, scheduler, loader = accelerator.prepare(run.model, *run.optimisers(), DataLoader(DATA, BATCH))
    if resumes:
        accelerator.load_state(folder)
    for epoch in range(resumes, 2):
        for batch in loader:
            opt.zero_grad()
            accelerator.backward(model(**batch).loss)
            accelerator.clip_grad_norm_(model.parameters(), 1.0)
            opt.step()
            scheduler.step()
        if epoch == 0:
            opt.eval()
            run.evaluated[SAVED] = weights(model)
            opt.train()
            accelerator.save_state(folder)
    opt.optimizer.finish()
    return load_file(folder / "model.safetensors")


def with_lightning(example, run, folder, resumes):
    import lightning

    class Module(lightning.LightningModule):
        def training_step(self, batch):
            return self.net(**batch).loss

        def validation_step(self, batch):
            self.net(**batch)

        def configure_optimizers(self):
            opt, scheduler = run.optimisers()
            return [opt], [{"scheduler": scheduler, "interval": "step"}]

    module, path = Module(), folder / f"step={SAVED}.ckpt"
    module.net = run.model
    trainer = lightning.Trainer(
        accelerator="cpu",
        num_nodes=2,
        strategy=example["Strategy"](),
        max_epochs=2,
        gradient_clip_val=1.0,
        logger=False,
        enable_progress_bar=False,
        callbacks=[lightning.pytorch.callbacks.ModelCheckpoint(folder, "{step}", save_top_k=-1)],
    )
    trainer.fit(module, DataLoader(DATA, BATCH), DataLoader(DATA[:4], BATCH), ckpt_path=path if resumes else None)
    trainer.save_checkpoint(folder / "after_finish.ckpt")
    return {name.removeprefix("net."): tensor for name, tensor in torch.load(path)["state_dict"].items()}


def faults_of(framework, folder):
    example = runpy.run_path(EXAMPLES / f"{framework.__name__}.py")
    straight, resumed, saved = Run(), Run(), Run()
    saved.model.load_state_dict(framework(example, straight, folder, resumes=False))
    framework(example, resumed, folder, resumes=True)
    middle, end = plain_loop(straight.batches)
    checks = {
        "the last model": weights(straight.model).equal(end),
        "the saved model": weights(saved.model).equal(middle),
        "the evaluated model": straight.evaluated[SAVED].equal(middle),
        "resuming": len(resumed.batches) == STEPS - SAVED and weights(resumed.model).equal(end),
        "collectives": straight.collectives[1] == straight.collectives[SAVED - 1] < straight.collectives[-1],
    }
    return [f"{framework.__name__}: {name}" for name, holds in checks.items() if not holds]


def fit_line(epochs, callbacks=(), path=None, stock=False, overflows=False, **options):
    """Return the weights of a linear model.  Its ranks have different losses, and its rounds end within an epoch."""
    import lightning

    class Module(lightning.LightningModule):
        def training_step(self, batch, index):
            factor = torch.inf if overflows and index == self.global_rank == 1 else 1
            return factor * (self.net(batch) - batch).square().sum()

        def validation_step(self, batch):
            self.log("loss", self.training_step(batch, 0))

        def configure_optimizers(self):
            if stock:
                return torch.optim.SGD(self.parameters(), 0.01)
            return vr.torch_optimizer("local_sgd", self.parameters(), {"lr": 0.01, "H": 4})

    torch.manual_seed(0)
    module, loader = Module(), DataLoader(torch.randn(12, 4), 2)
    module.net = torch.nn.Linear(4, 4)
    strategy = "ddp" if stock else runpy.run_path(EXAMPLES / "with_lightning.py")["Strategy"]()
    options |= {"logger": False, "enable_progress_bar": False, "enable_model_summary": False, "max_epochs": epochs}
    options |= {"callbacks": list(callbacks), "enable_checkpointing": bool(callbacks)}
    trainer = lightning.Trainer(accelerator="cpu", num_nodes=2, strategy=strategy, **options)
    trainer.fit(module, loader, loader, ckpt_path=path)
    return weights(module)


def check_lightnings_options(folder):
    from lightning.pytorch import callbacks, plugins

    def with_ema(name):
        saving = callbacks.ModelCheckpoint(folder / name, "{loss:.5f}", monitor="loss", save_last="link")
        return callbacks.EMAWeightAveraging(decay=0.5), saving

    whole, of_ranks = fit_line(3, with_ema("whole")), [None, None]
    dist.all_gather_object(of_ranks, whole)
    assert torch.equal(*of_ranks) and not whole.allclose(fit_line(3))
    fit_line(2, with_ema("broken"))
    best, own = sorted((folder / "broken").glob("loss*"))
    assert own.name == f"{best.name}.rank1"
    for path in (best, folder / "broken/last.ckpt"):
        assert fit_line(3, with_ema(path.stem), path).equal(whole)

    def clipped(scales, **options):
        precision = plugins.MixedPrecision("bf16-mixed", "cpu")
        precision.scaler = torch.amp.GradScaler("cpu") if scales else None
        return fit_line(1, plugins=precision, gradient_clip_val=1.0, use_distributed_sampler=False, **options)

    for scales in (False, True):
        torch.testing.assert_close(clipped(scales), clipped(scales, stock=True))
    assert clipped(scales=True, overflows=True).isfinite().all()

    for refused in (callbacks.StochasticWeightAveraging(0.1), callbacks.LearningRateFinder()):
        with pytest.raises(vr.UsageError, match=type(refused).__name__):
            fit_line(1, [refused], default_root_dir=folder)
    with pytest.raises(vr.UsageError, match="val_check_interval"):
        fit_line(1, val_check_interval={"hours": 1})


def check_hugging_faces_options(folder):
    import transformers

    class Stream(torch.utils.data.IterableDataset):
        def __iter__(self):
            return iter(DATA)

    def train(**options):
        args = transformers.TrainingArguments(str(folder), use_cpu=True, max_steps=4, save_strategy="no", **options)
        run, adapter = Run(), runpy.run_path(EXAMPLES / "with_trainer.py")["Trainer"]
        adapter(run.model, args, train_dataset=Stream(), optimizers=run.optimisers()).train()
        return run.collectives

    assert len(set(train(per_device_train_batch_size=BATCH)[1:])) == 1
    for option in ("enable_jit_checkpoint", "auto_find_batch_size"):
        with pytest.raises(vr.UsageError, match=option):
            train(**{option: True})

    loader = runpy.run_path(EXAMPLES / "with_accelerate.py")["Accelerator"](cpu=True).prepare(DataLoader(Stream()))
    before = dist.group.WORLD._get_sequence_number_for_group()
    assert sum(1 for _ in loader) == len(DATA) // 2
    assert dist.group.WORLD._get_sequence_number_for_group() <= before + 1


def test_the_three_adapters(tmp_path):
    """They share one launch, since importing the frameworks takes most of the time."""

    def job(rank):
        os.environ.update(RANK=str(rank), GROUP_RANK=str(rank), WORLD_SIZE="2", LOCAL_RANK="0", LOCAL_WORLD_SIZE="1")
        os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT="0", OMP_NUM_THREADS="1", HF_HUB_OFFLINE="1")
        check_hugging_faces_options(tmp_path)
        check_lightnings_options(tmp_path)
        frameworks = with_trainer, with_accelerate, with_lightning
        return [fault for framework in frameworks for fault in faults_of(framework, tmp_path / framework.__name__)]

    assert on_ranks(2, job) == [[], []]
