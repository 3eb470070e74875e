"""The tensors of a model, from a table or from printed names and shapes."""

import math
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from verify_rates._support.plain_data import Plain
from verify_rates._support.textfiles import Text, read_text
from verify_rates.errors import UsageError
from verify_rates.theory._measurements.tables import Column, find_table, no_table
from verify_rates.theory._notation.units import DTYPES, FLOAT_BYTES

NAME, DTYPE = (
    Column("name", "((tensor|layer|param|parameter) )?name|tensor|layer|parameter|modules?"),
    Column("dtype", "dtype", needed=False),
)
BYTES = Column("bytes", "size|nbytes|memory|", "size", least="positive")
COUNT = Column("numel", "numel|count|elements|(num )?(params|parameters)", "count", least="positive")
SHAPE = Column("shape", "shape|dims")
_TRAINED = Column("requires_grad", "requires grad|(is )?(trainable|frozen)", needed=False)
_TRUTH = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
_SHAPE = re.compile(
    r"(?:torch\.Size\(|shape=)?[(\[] *((?:\d{1,12}(?:[,;\s]+\d{1,12}){0,15}[,;\s]*)?)[)\]]\)?|(\d{1,12}(?: "
    r"?[x\u00d7] ?\d{1,12}){0,15})"
)
_LINE = re.compile(rf"(?P<name>\S+?)[\s:,;]+(?P<shape>{_SHAPE.pattern})(?P<rest>\s.*|[,;]\D.*|(?<=[)\]])[,;].*)?")


@dataclass(frozen=True)
class Model(Plain):
    """The gradient tensors of a model, in the order of the file (usually that of the backward pass).

    ``float(model)`` is its size in bytes, so it can be passed as a size.

    >>> model = Model(("bias", "weight"), (40, 4000))
    >>> float(model), model.d
    (4040.0, 1010)
    """

    names: tuple[str, ...]
    bytes: tuple[int, ...]
    frozen: tuple[str, ...] = ()  # tensors of the file that have no gradient, and are left out
    shapes: tuple[tuple[int, ...], ...] = field(default=(), compare=False, repr=False)  # if the file has them

    @property
    def total(self) -> int:
        """Bytes of all tensors."""
        return sum(self.bytes)

    @property
    def d(self) -> int:
        """The number of float32 values.  UsageError if the bytes are not a multiple of 4."""
        if self.total % FLOAT_BYTES:
            raise UsageError(f"{self.total} bytes are no whole number of float32 values.")
        return self.total // FLOAT_BYTES

    def __float__(self) -> float:
        return float(self.total)

    def __str__(self) -> str:
        k = self.bytes.index(max(self.bytes))
        largest = f"largest {self.names[k]} ({self.bytes[k]:,} bytes, number {k + 1})"
        text = f"{len(self.names)} tensors, {self.total:,} bytes, {self.total // FLOAT_BYTES:,} float32 values"
        return "; ".join([text, largest, *self.remarks])

    @property
    def remarks(self) -> tuple[str, ...]:
        """What was left out."""
        if not self.frozen:
            return ()
        return (f"frozen tensors are not sent and do not count ({len(self.frozen)}, such as {self.frozen[0]})",)


def read_model(path: str | Path) -> Model:
    """A model's tensors from a table of names with bytes, numel or shape,
    or from lines such as ``fc.weight (1000, 2048)``.

    A number takes 4 bytes, unless the row names a type such as bfloat16.  A tensor whose row says ``False`` (for
    ``requires_grad``) or ``frozen`` is left out.

    Parameters
    ----------
    path : the file.

    Returns
    -------
    A ``Model`` with the ``names`` and the ``bytes`` of the tensors.  It can be passed as a ``size``.

    Raises
    ------
    UsageError naming the line for sizes that are not positive whole numbers and for names given twice.

    Examples
    --------
    >>> import tempfile, pathlib
    >>> import verify_rates as vr
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     file = pathlib.Path(folder) / "t.csv"
    ...     _ = file.write_text("name,bytes\\nfc.bias,4000\\nfc.weight,8192000\\n")
    ...     print(vr.read_model(file))
    2 tensors, 8,196,000 bytes, 2,049,000 float32 values; largest fc.weight (8,192,000 bytes, number 2)
    """
    file = read_text(path, "list of tensors")
    found: dict[str, int] = {}
    frozen, shapes = [], []
    for line, name, size, is_trained, shape in _tensors(file):
        if not is_trained:
            frozen.append(name)
            continue
        if size != int(size):
            raise file.fault(line, f"bytes must be an integer, not {size}.")
        if not name or name in found:
            raise file.fault(line, f"every tensor needs a name of its own, not {name!r}.")
        found[name] = int(size)
        if shape and size:
            shapes.append(tuple(map(int, re.findall(r"\d+", shape))))
    if frozen and not found:
        raise UsageError(f"all tensors of {file.path} are frozen, so no gradient is sent; mark those that are trained.")
    if not found:
        raise no_table(file, (NAME, BYTES), ", or lines such as 'fc.weight (1000, 2048)'")
    has_all_shapes = len(shapes) == sum(map(bool, found.values())) and all(map(all, shapes))
    return Model(tuple(found), tuple(found.values()), tuple(frozen), tuple(shapes) if has_all_shapes else ())


def _tensors(file: Text) -> Iterator[tuple[int, str, float, bool, str]]:
    """Line, name, bytes, whether it has a gradient, and its shape if the file has one."""
    lines = [
        (k, text) for k, text in file.lines() if not re.match(r"#|[-=,;]+$|(total|trainable)[ :]", text, re.IGNORECASE)
    ]
    printed = [_LINE.fullmatch(text[:1000]) for _, text in lines]
    if '"' not in file.text and any(found and not found["shape"].isdecimal() for found in printed):
        title = "" if printed[0] else lines[0][1]
        for (line, text), found in zip(lines, printed, strict=True):
            if found:
                rest = found["rest"] or ""
                size = _numbers(file, line, found["shape"]) * _width(file, line, rest)
                yield line, found["name"], size, _is_trained(file, line, rest, title), found["shape"]
            elif line > lines[0][0] or re.search(r"\d", text):  # else a title
                raise file.fault(
                    line, f"expected a name and a shape, such as 'fc.weight (1000, 2048)', not {text[:60]!r}."
                )
        return
    for column in (BYTES, COUNT, SHAPE):
        optional = [] if column is SHAPE else [SHAPE._replace(needed=False)]
        if table := find_table(file, (NAME, column, *optional, DTYPE, _TRAINED)):
            if table.headers[column.name].lower() == "size":
                raise UsageError(f"{file.path}: the column 'size' can count bytes or numbers; call it bytes or numel.")
            for line, row in table.rows:
                size = _numbers(file, line, row["shape"]) if column is SHAPE else row[column.name]
                size = size if column is BYTES else size * _width(file, line, row.get("dtype", ""))
                shape = row["shape"] if _SHAPE.fullmatch(row.get("shape", "")) else ""
                yield line, row["name"], size, _says_trained(file, line, row, table.headers), shape
            return


def _says_trained(file: Text, line: int, row: dict[str, str], headers: dict[str, str]) -> bool:
    if _TRAINED.name not in row:
        return True
    header, cell = headers[_TRAINED.name], row[_TRAINED.name]
    if cell.lower() not in _TRUTH:
        raise file.fault(line, f"{header} must be True or False, not {cell[:60]!r}.")
    return _TRUTH[cell.lower()] != ("frozen" in header.lower())


def _is_trained(file: Text, line: int, rest: str, title: str) -> bool:
    """By what follows the shape.  A bare True or False is ``requires_grad``, unless the title calls it frozen."""
    rest = rest.lower()
    if named := re.search(r"(requires_grad|trainable|frozen) ?[=:] ?(true|false|yes|no|[01])\b", rest):
        return _TRUTH[named[2]] != (named[1] == "frozen")
    truths = "true|false|yes|no|[01]$" if re.search("grad|trainable|frozen", title.lower()) else "true|false"
    bare = set(re.findall(rf"(?<![=:])(?<![=:] )\b({truths})\b", rest))
    if len(bare) > 1:
        raise file.fault(line, "it has both True and False; write requires_grad=True or requires_grad=False.")
    if bare:
        return _TRUTH[bare.pop()] != ("frozen" in title.lower())
    return not re.search(r"\bfrozen\b", rest)


def _numbers(file: Text, line: int, shape: str) -> int:
    if not _SHAPE.fullmatch(shape):
        raise file.fault(line, f"a shape must be written like (768, 256) or 768x256, not {shape[:60]!r}.")
    return math.prod(map(int, re.findall(r"\d+", shape)))


def _width(file: Text, line: int, text: str) -> int:
    found = re.search(r"\b(b?float|u?int|complex|bf|nf|fp?)\d+", text.lower())
    if found and found[0] not in DTYPES:
        raise file.fault(line, f"the type {found[0]} is not known; give a table with the columns name,bytes.")
    return DTYPES[found[0]] if found else FLOAT_BYTES
