"""`grp` for guests. Each user of `pwd` has a group of its own."""

from __future__ import annotations

import operator
import pwd
from typing import NamedTuple


class struct_group(NamedTuple):  # noqa: N801 - its name in Python
    """An entry of the group database."""

    gr_name: str
    gr_passwd: str
    gr_gid: int
    gr_mem: list[str]


def getgrall() -> list[struct_group]:
    """Return all groups."""
    return [struct_group(user.pw_name, "x", user.pw_gid, []) for user in pwd.getpwall()]


def getgrgid(id: int) -> struct_group:  # noqa: A002 - its name in Python
    """Return the group with an id. Raises `KeyError`."""
    for group in getgrall():
        if group.gr_gid == operator.index(id):
            return group
    raise KeyError(f"getgrgid(): gid not found: {id}")


def getgrnam(name: str) -> struct_group:
    """Return the group with a name. Raises `KeyError`."""
    for group in getgrall():
        if group.gr_name == name:
            return group
    raise KeyError(f"getgrnam(): name not found: {name!r}")
