"""What one `Sandboxes` capability, and each capability from it, may reach."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final
from weakref import WeakSet

from wetware.errors import RemoteError

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from wetware.kept.node.commands import SharedCommand
    from wetware.kept.node.keeper import Keeper
    from wetware.kv.client import Store

__all__ = ["NAMED_MARK", "Access", "AccountState"]

NAMED_MARK: Final = "n"
"""The first character in the id of a named session."""
_ID_PATTERN: Final = re.compile("[0-9a-f]{20}")


@dataclass
class AccountState:
    """What all capabilities of an account share until it is revoked."""

    revoked: str = ""
    commands: WeakSet[SharedCommand] = field(default_factory=WeakSet)
    last_saves: dict[str, asyncio.Task[None]] = field(default_factory=dict)  # for lost clients, by id


@dataclass(frozen=True)
class Access:
    """The rights of a capability's holder.

    Attributes:
        account, state: Its account.
        get_keeper: Returns the node's sandboxes. It raises if the node is stopping.
        check_grant: Raises if the account may not run processes here.
        get_leases: Returns a handle whose leases count for the account; None if named sessions are hidden.
        only: If not empty, the one sandbox that it may use, but not manage.
    """

    account: str
    state: AccountState
    get_keeper: Callable[[], Keeper]
    check_grant: Callable[[], None]
    get_leases: Callable[[], Store] | None = None
    only: str = ""

    def check(self) -> None:
        """Raise `RemoteError` if the account has lost its access."""
        if self.state.revoked:
            raise RemoteError(self.state.revoked)
        self.check_grant()

    def keeper(self, *, manage: bool = False) -> Keeper:
        """Return the node's sandboxes. Raises `RemoteError` if the holder lacks the right.

        It also raises `NodeStoppingError`, so a request must not call it once it has had an effect.
        """
        self.check()
        if manage and self.only:
            raise RemoteError("this access is limited to the use of one sandbox: use the account's token")
        return self.get_keeper()

    def reaches(self, sandbox: str) -> bool:
        """Return whether the holder may use a sandbox of its account with this id."""
        if self.get_leases is not None and sandbox.startswith(NAMED_MARK):
            sandbox = "0" + sandbox[1:]
        return bool(_ID_PATTERN.fullmatch(sandbox)) and self.only in ("", sandbox)
