"""The race's task: a small transformer predicts the next character of the King James Bible.

The text of 1611 comes from Debian's package bible-kjv.  All that is here was fixed before the first run.
"""

import re
from functools import cache

import torch
from network import Link, shell
from torch import Tensor, nn

LINK = Link(latency=0.02, bandwidth=20e6)
HOSTS = 2
BUDGET = 30  # seconds of training
BATCH, CONTEXT = 8, 32  # sequences, and the characters of each
WIDTH, LAYERS, HEADS, ALPHABET = 112, 2, 4, 128
HELD_OUT = 1024  # sequences
WARM_UP = 0.05  # of the expected steps; afterwards the learning rate is constant
TUNING_SEED, RACE_SEEDS = 0, (1, 2, 3)

# The tuning begins in the middle of each grid.
LEARNING_RATES = tuple(0.004 * 2**k for k in range(-4, 5))
ACCUMULATIONS = (1, 2, 4, 8, 16, 32, 64)
PERIODS = (16, 32, 64, 128, 256, 512, 1024)


class Transformer(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.characters = nn.Embedding(ALPHABET, WIDTH)
        self.positions = nn.Embedding(CONTEXT, WIDTH)
        self.layers = nn.ModuleList(
            nn.TransformerEncoderLayer(WIDTH, HEADS, 4 * WIDTH, dropout=0, batch_first=True, norm_first=True)
            for _ in range(LAYERS)
        )
        self.head = nn.Sequential(nn.LayerNorm(WIDTH), nn.Linear(WIDTH, ALPHABET))
        self.mask = nn.Transformer.generate_square_subsequent_mask(CONTEXT)

    def forward(self, sequences: Tensor) -> Tensor:
        """Return the cross-entropy of the next character, in nats."""
        hidden = self.characters(sequences[:, :-1]) + self.positions.weight
        for layer in self.layers:
            hidden = layer(hidden, self.mask, is_causal=True)
        return nn.functional.cross_entropy(self.head(hidden).flatten(0, 1), sequences[:, 1:].flatten())


WEIGHTS = sum(tensor.numel() for tensor in Transformer().parameters())


@cache
def read_text() -> tuple[Tensor, Tensor]:
    """Return the sequences for training and the held-out ones.  No two of them overlap."""
    verses = re.sub(r"(?m)^\S+ ", "", shell("bible -f gen1:1-rev22:21"))  # without their numbers
    characters = torch.frombuffer(bytearray(verses, "ascii"), dtype=torch.uint8).long()
    sequences = characters.unfold(0, CONTEXT + 1, CONTEXT + 1)
    shuffled = sequences[torch.randperm(len(sequences), generator=torch.Generator().manual_seed(0))]
    return shuffled[HELD_OUT:], shuffled[:HELD_OUT]


def draw_batch(rank: int) -> Tensor:
    training, _ = read_text()
    share = training[rank::HOSTS]
    return share[torch.randint(len(share), (BATCH,))]
