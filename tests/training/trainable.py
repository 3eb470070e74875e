"""The methods that can train, with settings for each."""

import io

import torch
from shipped import shipped

from verify_rates._training.coverage import obstacle_to_training
from verify_rates.solvers._step_inspection import every_word

CHOSEN = {"gamma": 0.02, "H": 4, "tau": 2, "p": 0.5, "warmup": 4, "Q": 1, "compressed": 2, "attackers": 1, "slow": 1}


def question(method, **changes):
    """Hyper-parameters that switch the method's features on, with the compressor and the topology that it needs."""
    hyper = {name: 0.5 for name in method.hyper._fields if name not in method.hyper._field_defaults}
    chosen = {**method.usual, **CHOSEN, **({"compressed": 1} if method.name == "muloco" else {}), **changes}
    hyper |= {name: value for name, value in chosen.items() if name in method.hyper._fields and type(value) is not str}
    words = every_word(method, method.hypers(**hyper))
    parts = {"topology": "ring"} if words & {"gossip", "push"} else {}
    if words & {"compress", "masked"}:
        parts["compressor"] = "randk:25%" if "masked" in words else "sign" if "signsgd" in method.name else "topk:12%"
    return hyper, parts | {name: changes[name] for name in ("compressor", "topology") if name in changes}


TRAINABLE = [name for name, m in shipped().items() if not obstacle_to_training(m, m.hypers(**question(m)[0]))]


def through_a_file(state):
    file = io.BytesIO()
    torch.save(state, file)
    return torch.load(io.BytesIO(file.getvalue()), map_location="cpu", weights_only=True)
