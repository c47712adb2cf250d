"""Quotas: limits on each kind of resource in a service, for each account and for all accounts together."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Generic, TypeVar

from wetware.base.native import mypyc_attr
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["AccountQuotas", "Quota"]

K = TypeVar("K")

MAX_ACCOUNTS: Final = 1024
"""The number of tracked accounts at which idle ones are dropped. The total usage is always bounded."""


@mypyc_attr(weakrefs=True)
class Quota:
    """The resource usage and limits of an account or a whole node, for each kind of resource.

    Args:
        limits: the limit of each kind.
        within: the quota of the whole node, if this quota belongs to an account.
    """

    __slots__ = ("__weakref__", "_limits", "_parent", "used")

    def __init__(self, limits: Mapping[str, int], within: Quota | None = None) -> None:
        self._limits = limits
        self._parent = within
        self.used = dict.fromkeys(limits, 0)

    def fits(self, kind: str, amount: int = 1) -> bool:
        """Return whether the usage may grow by `amount`."""
        within = self._parent
        return self.used[kind] + amount <= self._limits[kind] and (
            within is None or within.fits(kind, amount)
        )

    def available(self, kind: str) -> int:
        """Return the largest amount that fits. It is negative if the usage exceeds the limit."""
        own = self._limits[kind] - self.used[kind]
        return own if self._parent is None else min(own, self._parent.available(kind))

    def acquire(self, kind: str, amount: int = 1) -> None:
        """Increase the usage by `amount`.

        Raises:
            LimitError: the limit would be exceeded. The usage is unchanged.
        """
        if self.used[kind] + amount > self._limits[kind]:
            whose = "" if self._parent is None else " per account"
            raise LimitError(
                f"this node's quota of {self._limits[kind]} {kind}{whose} is used up: release some",
                limit=kind,
                used=self.used[kind],
                allowed=self._limits[kind],
            )
        if self._parent is not None:
            self._parent.acquire(kind, amount)
        self.used[kind] += amount

    def add(self, kind: str, amount: int) -> None:
        """Change the usage by `amount` without checking the limit."""
        self.used[kind] += amount
        if self._parent is not None:
            self._parent.add(kind, amount)


class AccountQuotas(Generic[K]):
    """The quotas of a node's accounts.

    Args:
        node_limits: the limits of all accounts together.
        account_limits: the limits of each account.

    Attributes:
        node: the usage of all accounts together.
        accounts: the usage of each account that currently uses any resource.
    """

    def __init__(self, node_limits: Mapping[str, int], account_limits: Mapping[str, int]) -> None:
        self.node = Quota(node_limits)
        self._account_limits = account_limits
        self.accounts: dict[K, Quota] = {}

    def for_account(self, account: K) -> Quota:
        """Return the quota of an account, which all of its logins share."""
        quota = self.accounts.get(account)
        if quota is None:
            idle = [name for name, known in self.accounts.items() if not any(known.used.values())]
            for name in idle if len(self.accounts) >= MAX_ACCOUNTS else ():
                del self.accounts[name]
            quota = self.accounts[account] = Quota(self._account_limits, self.node)
        return quota
