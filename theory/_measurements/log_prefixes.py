"""Logs in which a launcher has put a rank, a host or a time stamp before every line."""

import re

from verify_rates._support.textfiles import Text

MAX_LABEL = 200  # characters


def unlabelled(file: Text, header: re.Pattern[str]) -> Text:
    """The file without labels.  What stands before the tool's header shows their form.

    >>> unlabelled(Text("log", "log", "[0] # size\\n[12] 64"), re.compile("# size")).text
    ' # size\\n 64'
    """
    at = header.search(file.text)
    if at is None:
        return file
    label = file.text[file.text.rfind("\n", 0, at.start()) + 1 : at.start()].strip()
    if len(label) > MAX_LABEL or not re.search(r"[\d:\]|]", label):
        return file
    form = "".join(map(_like, re.findall(r"[^\W_]+|\s+|.", label)))
    return file._replace(text=re.sub(rf"^[ \t]*+{form}", "", file.text, flags=re.MULTILINE))


def _like(part: str) -> str:
    """A pattern for this part of a label in any line."""
    if part.isalnum():
        return r"[^\W_]++"
    return r"[ \t]++" if part.isspace() else re.escape(part)
