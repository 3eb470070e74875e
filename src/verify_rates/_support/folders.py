"""Keep the folders of this machine out of written files.  A home folder names its owner, and reviews are anonymous."""

import html
import os
import re
from typing import cast

# The start of a path that leaves the working folder.  Only the disk can tell its end, since names may have spaces.
_ROOT = re.compile(r"""(?<![^\s=:,;|>(\['"`])(?:(?:~|\.\.|[A-Za-z]:)[/\\]+|/|\\\\[\w.-]+\\)(?![/\s])""")
_FOLDER = re.compile(r"""[^/\\\n]{1,255}[/\\]+(?=[^\s,;)<'"/\\])""")
_MODULE_HASH = re.compile(r"(?<=verify_rates_user)_[0-9a-f]{16}")  # of a file's path; it would confirm a guess


def without_folders[Data](data: Data) -> Data:
    """Return a text or JSON data with each path cut to its last name.  Files of one name get numbered folders.

    >>> without_folders({"problem": f"logistic(data={os.__file__})", "bound": "L /var/n"})
    {'problem': 'logistic(data=os.py)', 'bound': 'L /var/n'}
    """
    folders_by_name: dict[str, list[str]] = {}

    def shorten(value: object) -> object:
        if isinstance(value, dict):
            return {shorten(key): shorten(item) for key, item in value.items()}
        if isinstance(value, list) or type(value) is tuple:
            return type(value)(map(shorten, value))
        return _shorten_paths(value, folders_by_name) if isinstance(value, str) else value

    return cast(Data, shorten(data))


def _shorten_paths(text: str, folders_by_name: dict[str, list[str]]) -> str:
    parts, position = [], 0
    for root in _ROOT.finditer(text):
        start, end, depth = root.start(), root.end(), 0
        while (inner := _FOLDER.match(text, end)) and os.path.isdir(_on_disk(text[start : inner.end()])):
            end, depth = inner.end(), depth + 1
        folder, name = _on_disk(text[start:end]), re.split(r"""[\s,;:|()<&'"\\]""", text[end : end + 255])[0]
        is_path = depth > 1 or (depth == 1 and os.path.exists(os.path.join(folder, name)))  # and no fraction
        if is_path and start >= position:
            folders = folders_by_name.setdefault(name.rstrip("."), [])
            if folder not in folders:
                folders.append(folder)
            parts += [text[position:start], "" if folder == folders[0] else f"folder{folders.index(folder) + 1}/"]
            position = end
    return _MODULE_HASH.sub("", "".join([*parts, text[position:]]))


def _on_disk(path: str) -> str:
    return os.path.abspath(os.path.expanduser(html.unescape(path)))
