"""Who can write a folder.  The cache holds pickles and machine code, so whoever writes there can run code."""

import stat
import sys
from functools import cache
from pathlib import Path

if sys.platform != "win32":
    from grp import getgrgid
    from os import geteuid
    from pwd import getpwuid

OWNER_ALONE = 0o700


def make_folders_for(file: Path) -> None:
    """Create a file's subfolder of the cache, and the cache's folder, which a cluster's worker may lack."""
    for folder in (file.parent.parent, file.parent):
        folder.mkdir(OWNER_ALONE, parents=True, exist_ok=True)


def others_can_write(*way: Path) -> bool:
    """Return whether another user can change one of these paths, each of which lies in the one before it."""
    if sys.platform == "win32":  # there the modes say nothing
        return False
    for path in way:
        status = path.stat()
        mode = status.st_mode & ~stat.S_IRWXG if _is_personal_group(status.st_gid) else status.st_mode
        if status.st_uid not in (geteuid(), 0) or mode & (stat.S_IWGRP | stat.S_IWOTH):
            return True
        if not mode & (stat.S_IXGRP | stat.S_IXOTH):  # nobody else gets any further
            return False
    return False


@cache
def _is_personal_group(number: int) -> bool:
    """Many systems give each user a group with their name, and let it write every new folder."""
    try:
        user, group = getpwuid(geteuid()), getgrgid(number)
    except KeyError:
        return False
    return number == user.pw_gid and {group.gr_name, *group.gr_mem} == {user.pw_name}
