"""`pwd` for guests, with the same two users as the shell's commands have (`native/shell/users.c`)."""

from __future__ import annotations

import operator
from typing import Final, NamedTuple


class struct_passwd(NamedTuple):  # noqa: N801 - its name in Python
    """An entry of the user database."""

    pw_name: str
    pw_passwd: str
    pw_uid: int
    pw_gid: int
    pw_gecos: str
    pw_dir: str
    pw_shell: str


_USERS: Final = (
    struct_passwd("root", "x", 0, 0, "", "/root", "/bin/bash"),
    struct_passwd("user", "x", 1000, 1000, "", "/tmp", "/bin/bash"),  # noqa: S108 - the sandbox's own
)


def getpwall() -> list[struct_passwd]:
    """Return all users."""
    return list(_USERS)


def getpwuid(uid: int, /) -> struct_passwd:
    """Return the user with an id. Raises `KeyError`."""
    for user in _USERS:
        if user.pw_uid == operator.index(uid):
            return user
    raise KeyError(f"getpwuid(): uid not found: {uid}")


def getpwnam(name: str, /) -> struct_passwd:
    """Return the user with a name. Raises `KeyError`."""
    for user in _USERS:
        if user.pw_name == name:
            return user
    raise KeyError(f"getpwnam(): name not found: {name!r}")
