"""The directory in which a node keeps its copy of a store.

    store/
        identity        the identities of the store, of the member, and of the stores that it has replaced
        log/            the member's durable log, with its snapshots
    store.before/       the copy before this one, to be looked at by a person
    store.known         the identity of the store with content that the node has used last

Rules that hold here:

1. A copy belongs to one store for ever. The copy of another store begins in a new directory; the old copy is
   put aside, in place of the one before it (test_an_old_copy_is_put_aside).
2. A member's number belongs to one log for ever: a member that has lost its log joins under a new number.
"""

from __future__ import annotations

import secrets
import shutil
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.private_directory import private_directory
from wetware.base.secret_files import read_private, write_private
from wetware.errors import LocalError
from wetware.raft.log import DurableLog
from wetware.raft.log.errors import CorruptLogError

if TYPE_CHECKING:
    from pathlib import Path

__all__ = ["CopyDirectory", "Identity", "new_member", "new_store"]

_HEADER: Final = "wetware store 1"


def new_store() -> str:
    """Draw the identity of a new store."""
    return secrets.token_hex(8)


def new_member() -> int:
    """Draw the number of a new member. It is random, as no node knows all earlier members."""
    return secrets.randbits(62) + 1


class Identity(NamedTuple):
    """The store and the member that a copy belongs to.

    Attributes:
        store: the identity of the store, hexadecimal.
        member: the copy's number in the group that keeps the store.
        founder: whether the member has founded that group.
        replaced: the stores that this store has replaced, with their content.
    """

    store: str
    member: int
    founder: bool
    replaced: tuple[str, ...] = ()


class CopyDirectory:
    """The directory of a node's copy.

    Args:
        data: the node's data directory.
    """

    def __init__(self, data: Path) -> None:
        self._path = data / "store"

    def identity(self) -> Identity | None:
        """The identity of the copy; None without a copy.

        Raises:
            LocalError: the file is damaged, or a newer version has written it.
        """
        path = self._path / "identity"
        if not path.exists():
            if (self._path / "log").exists():  # `begin` would delete it
                raise self._damaged(f"{path} is missing")
            return None
        try:
            header, *lines = read_private(path).decode(errors="replace").splitlines()
            said = dict(line.partition(" ")[::2] for line in lines)
            if header != _HEADER:
                raise ValueError(header)
            replaced = tuple(said.get("replaced", "").split())
            return Identity(said["store"], int(said["member"]), said["founder"] == "yes", replaced)
        except (KeyError, ValueError):
            raise self._damaged(f"{path} is damaged, or was written by a newer version of wetware") from None

    def _damaged(self, problem: str) -> LocalError:
        return LocalError(
            f"{problem}: move {self._path} away and start the node again. It then gets a new replica from "
            "the other nodes; if there are none, restore a backup"
        )

    def begin(self, identity: Identity) -> None:
        """Begin a copy of a store, with an empty log; an existing copy is put aside."""
        self.put_aside()
        private_directory(self._path, variable="--data", readable=False)
        lines = [
            _HEADER,
            f"store {identity.store}",
            f"member {identity.member}",
            f"founder {'yes' if identity.founder else 'no'}",
            f"replaced {' '.join(identity.replaced)}",
        ]
        write_private(self._path / "identity", "\n".join(lines).encode() + b"\n", replace=False)

    def put_aside(self) -> None:
        """Move the copy to `store.before`, in place of an older one."""
        if (self._path / "identity").exists():
            before = self._path.with_name("store.before")
            shutil.rmtree(before, ignore_errors=True)
            self._path.rename(before)
        shutil.rmtree(self._path, ignore_errors=True)  # a copy whose beginning was interrupted

    def known(self) -> str:
        """The identity of the store that the node has used last; empty for none."""
        path = self._path.with_suffix(".known")
        return read_private(path).decode(errors="replace").strip() if path.exists() else ""

    def remember(self, store: str) -> None:
        """Note the identity of the store that the node uses."""
        private_directory(self._path.parent, variable="--data", readable=False)
        write_private(self._path.with_suffix(".known"), f"{store}\n".encode(), replace=True)

    def log(self) -> DurableLog:
        """Open the log. Raises `LocalError` if it is damaged, and otherwise as `DurableLog.open`."""
        try:
            return DurableLog.open(self._path / "log")
        except CorruptLogError as error:
            file = self._path / "log" / error.file
            raise self._damaged(f"{file} is damaged at byte {error.offset} ({error.reason})") from None
