"""The account that owns a set of processes, and its process limit.

Invariants:

1. A process belongs to the owner given in its spawn, or else to the owner of the requesting process.
   Ownership is therefore inherited at any depth (test_descendants_inherit_the_owner).
2. A process counts from its spawn until it is released
   (test_spawn_beyond_the_process_limit_of_the_owning_account_is_refused).
3. Only the table modifies an owner, except for its limit and its revocations.

The named tests are in `tests/process/test_owners.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Hashable

    from wetware.process.entry import Entry

__all__ = ["ACCOUNT_PROCESSES_LIMIT_NAME", "Owner"]

ACCOUNT_PROCESSES_LIMIT_NAME = "account-processes"
"""The name of this limit in errors."""


class Owner:
    """An account that owns processes, and its process limit.

    Attributes:
        name: the account.
        max_processes: the maximum number of live processes; None if only the table's limit applies.
        entries: the processes of the account, in spawn order.
        revocations: how often the account's access was revoked. A capability that was made before the latest
            revocation is invalid; the account may get new ones by logging in again.
        revocation_reason: the reason for the latest revocation.
    """

    __slots__ = ("__weakref__", "entries", "max_processes", "name", "revocation_reason", "revocations")

    def __init__(self, name: Hashable, max_processes: int | None = None) -> None:
        self.name = name
        self.max_processes = max_processes
        self.entries: dict[Entry, None] = {}
        self.revocations = 0
        self.revocation_reason = ""
