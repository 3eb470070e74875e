"""Every file is written here.  An output never replaces an input, and replaces an earlier output only once it is whole.

Readers report their files with ``note_input``.  A command also announces its outputs, so that it stops before its work.
"""

import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from verify_rates._support.folders import without_folders
from verify_rates.errors import UsageError

_Version = tuple[int, int, int]  # of a file under any of its names: the device, the inode, and the time of its content

_DESCRIPTORS = 256  # among which a shell redirects

_read: set[_Version] = set()
_written: set[_Version | None] = set()  # a program may write a trace, read it, and write the next one in its place
_announced: list[Path] = []


def note_input(path: str | os.PathLike[str]) -> None:
    """Keep this file from being replaced.  Raises UsageError if the command is going to write it."""
    if (version := _version(path)) and version not in _written:
        _read.add(version)
        for output in _announced:
            _refuse_input(output)


def announce(path: str | os.PathLike[str]) -> None:
    """Raise UsageError now, or when the file is read, if the command could not write it."""
    output = Path(path).expanduser()
    _require_writable(output)
    if not _is_stream(output) and any(output.resolve() == other.resolve() for other in _announced):
        raise UsageError(f"{str(output)!r} is named for two outputs; give each a file of its own.")
    _announced.append(output)


@contextmanager
def one_command() -> Iterator[None]:
    """A command has its own inputs and outputs, even if one process runs several."""
    _read.clear()
    _written.clear()
    try:
        yield
    finally:
        _announced.clear()
        _read.clear()


def write_file(path: str | os.PathLike[str], content: str | bytes) -> Path:
    """Write a file that the user has asked for, and return its path.  Raises UsageError if it cannot be written."""
    output = Path(path).expanduser()
    _require_writable(output)
    try:
        write_atomically(output, content)
    except BrokenPipeError:
        raise
    except OSError as error:
        raise UsageError(f"cannot write {str(output)!r}: {error.strerror or error}.") from None
    _written.add(_version(output))
    return output


def save_text(path: str | os.PathLike[str], text: str) -> Path:
    """Write a file for others, without this machine's folders."""
    return write_file(path, without_folders(text))


def write_atomically(path: Path, content: str | bytes) -> None:
    """A reader, a full disk or a crash leaves the old content or the new one.  Links and permissions stay."""
    raw = content.encode() if isinstance(content, str) else content
    if _is_stream(path):
        descriptor = _redirection_to(path)
        sys.stdout.flush()  # what was printed comes first
        with open(path if descriptor is None else descriptor, "wb", closefd=descriptor is None) as stream:
            stream.write(raw)
        return
    path = path.resolve()
    temporary = path.with_name(f".{path.name[:40]}.{os.urandom(8).hex()}")  # mkstemp would hide it from other users
    try:
        with open(temporary, "xb") as file:
            with suppress(OSError):  # the file is new, or its disk has no modes
                shutil.copymode(path, temporary)
            file.write(raw)
            file.flush()
            os.fsync(file.fileno())
        os.replace(temporary, path)
    finally:
        temporary.unlink(missing_ok=True)


def _require_writable(output: Path) -> None:
    name, folder = repr(str(output)), output.parent
    if not os.path.isdir(folder):
        raise UsageError(f"cannot write {name}: the folder {str(folder)!r} does not exist.")
    if os.path.isdir(output):
        raise UsageError(f"cannot write {name}: it is a folder; give the name of a file.")
    if os.path.exists(output) and not os.access(output, os.W_OK):
        raise UsageError(f"cannot write {name}: it is read-only.")
    if not (_is_stream(output) or os.access(folder, os.W_OK)):
        raise UsageError(f"cannot write {name}: its folder cannot be written.")
    _refuse_input(output)


def _refuse_input(output: Path) -> None:
    if _version(output) in _read:
        raise UsageError(f"{str(output)!r} is an input, which the output would replace; write to another file.")


def _is_stream(path: Path) -> bool:
    """Whether it is a device, a pipe, or a file that the shell holds open, as /dev/stdout is after ``>> job.log``."""
    return os.path.exists(path) and (not os.path.isfile(path) or _redirection_to(path) is not None)


def _redirection_to(path: Path) -> int | None:
    """Return the descriptor by which we have inherited this file.  Those that Python opens are not inheritable."""
    for descriptor in range(1, _DESCRIPTORS) if os.path.isfile(path) else ():
        with suppress(OSError):
            if os.get_inheritable(descriptor) and os.path.samestat(os.fstat(descriptor), os.stat(path)):
                return descriptor
    return None


def _version(path: str | os.PathLike[str]) -> _Version | None:
    if not os.path.isfile(path):
        return None
    status = os.stat(path)
    return status.st_dev, status.st_ino, status.st_mtime_ns
