"""Decides which accounts can read and list a blob, given the records of who uses it (`Hold`). No I/O.

Invariants:

1. An account can read every blob that it holds. It gets a hold only by sending the content, or by being able
   to read the blob already: knowing a CID is not enough.
2. A blob is private if it has a private hold and no account has published it with a shared pin or value.
3. A tenant can read only the blobs that it holds. Other accounts can also read blobs that are not private.
4. A saved session can be read only by the account that saved it.

Tests: `tests/accounts/test_blob_ownership.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["LEGACY_HOLD", "NODE_PRINCIPAL", "BlobReadAccess", "Hold", "Principal"]


class Hold(NamedTuple):
    """A record of an account's use of a blob. It grants access to the blob and usually prevents its eviction.

    Attributes:
        owner: the account; empty for the node itself.
        kind: why the blob is kept. "pin" means that the account pinned it, and "named" that a value in the
            key-value store refers to it. "session" marks a saved session. "cached" does not protect the blob
            from eviction.
        private: whether the hold hides the blob from other accounts.
        name: the name under which a pinned blob is listed.
    """

    owner: str
    kind: Literal["pin", "named", "session", "cached"]
    private: bool = False
    name: str = ""


LEGACY_HOLD: Final = Hold("", "named", private=True)
"""The hold that earlier versions put on blobs that the key-value store refers to.

Until the owner of such a blob is known, any account that knows its CID can read it.
"""


class BlobReadAccess(NamedTuple):
    """Describes which accounts can read a blob."""

    holders: frozenset[str] = frozenset()
    private: bool = False
    session: bool = False
    unclaimed: bool = False

    @classmethod
    def from_holds(cls, holds: Sequence[Hold], *, session: bool) -> BlobReadAccess:
        """Work out which accounts can read a blob, from the accounts' `Hold` records for it."""
        if session:
            owners = frozenset(hold.owner for hold in holds if hold.kind in ("session", "named"))
            return cls(owners, private=True, session=True)
        published = any(not hold.private and hold.kind != "cached" for hold in holds)
        private = not published and any(hold.private for hold in holds)
        return cls(frozenset(hold.owner for hold in holds), private, unclaimed=LEGACY_HOLD in holds)


class Principal(NamedTuple):
    """An account, together with its rights to read, list and remove blobs.

    Attributes:
        account: the account; empty for the node itself, which can read everything.
        shared: whether the account can read other accounts' blobs that are not private.
        private: whether the blobs that the account sends or pins are private.
        operator: whether the account can also list other accounts' unpinned blobs, and remove their shared
            pins.
    """

    account: str
    shared: bool = False
    private: bool = True
    operator: bool = False

    def can_read(self, access: BlobReadAccess) -> bool:
        """Return True if this account can read the blob."""
        if not self.account or self.account in access.holders:
            return True
        return access.unclaimed or (self.shared and not access.private)

    def can_fetch(self, access: BlobReadAccess) -> bool:
        """Return True if this account may replicate the blob to other nodes.

        This does not imply read access.
        """
        return self.can_read(access) or (self.shared and access.session)

    def can_list(self, holds: Sequence[Hold]) -> bool:
        """Return True if this account sees the blob in listings. Do not call this for a saved session."""
        if not self.account or any(hold.owner == self.account for hold in holds):
            return True
        if self.operator:
            return not BlobReadAccess.from_holds(holds, session=False).private
        # An unpinned upload may be a job item whose record is not written yet.
        return self.shared and any(not hold.private and hold.kind != "cached" for hold in holds)


NODE_PRINCIPAL: Final = Principal("", shared=True, private=False, operator=True)
