"""The README for a package index, where a relative link or picture leads nowhere."""

import re

LINK = re.compile(r"\[(?P<text>[^\]\n]+)\]\((?!\w+:|#)(?P<file>[^)#\s]+)(?P<anchor>#[^)\s]*)?\)")
PICTURE = re.compile(r'<img src="(?!\w+:)(?P<file>[^"]+)"(?P<rest>[^>]*)>')


def index_page(readme: str, repository: str | None, tag: str) -> str:
    """Links lead to the tagged files of the repository.  Without its address they become the names of these files."""
    if repository is None:
        page = PICTURE.sub(r"(The figure is `\g<file>` in the repository.)", readme)
        return LINK.sub(r"\g<text> (`\g<file>`)", page)
    address = repository.rstrip("/").removesuffix(".git")
    page = PICTURE.sub(rf'<img src="{address}/raw/{tag}/\g<file>"\g<rest>>', readme)
    return LINK.sub(rf"[\g<text>]({address}/blob/{tag}/\g<file>\g<anchor>)", page)
