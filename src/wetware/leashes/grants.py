"""Grants that a policy has put on leashes.

    [accounts."12D3KooW…".leash.http]
    max_calls = { POST = 5 }
    ask = "ada"

Rules that hold here:

1. An account has one count for each capability on this node, whatever it logs in with and however often.
2. Each session has its own leash: what belongs to a session, such as its processes, ends with it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.base.renamed import FORMER_LEASH_RULES, with_current_names
from wetware.errors import LimitError, LocalError
from wetware.leashes.leash import Leash
from wetware.leashes.rules import Rules
from wetware.spawn.host_objects import as_capability

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.cluster.core.policy import Grant, Policy
    from wetware.cluster.keys.identity import PeerId

__all__ = ["LeashedGrants", "check"]

MOST: Final = 10_000
"""Counts of accounts that are remembered."""


def _rules(table: Mapping[str, Any]) -> Rules:
    table = with_current_names(table, FORMER_LEASH_RULES)
    return Rules(table.get("only"), table.get("max_calls"), table.get("ask"))


def check(policy: Policy) -> None:
    """Read all rules of a policy. Raises `LocalError` where one is not understood."""
    for grant in (policy.default, *policy.accounts.values()):
        for name, table in ({} if grant is None else grant.leashes).items():
            try:
                _rules(table)
            except (LocalError, TypeError) as error:
                raise LocalError(f"the leash of {name}: {error}") from None


class LeashedGrants:
    """The leashes of accounts on one node."""

    def __init__(self) -> None:
        self._rules: dict[tuple[PeerId, str], Rules] = {}

    def accounts(self) -> set[PeerId]:
        """Return the accounts whose calls are being counted."""
        return {account for account, _ in self._rules}

    def forget(self, account: PeerId) -> None:
        """Drop the rules and counts of an account, whose grant has changed."""
        self._rules = {key: rules for key, rules in self._rules.items() if key[0] != account}

    def held(self, account: PeerId, grant: Grant, name: str, given: Any) -> Any:
        """A capability as a session of an account gets it: on its leash, where the policy names one.

        Raises `LimitError` where too many accounts have one.
        """
        table = grant.leashes.get(name)
        if table is None or given is None:
            return given
        rules = self._rules.get((account, name))
        if rules is None:
            if len(self._rules) >= MOST:
                raise LimitError(
                    f"this node counts for {MOST} accounts already", limit="accounts", used=MOST, allowed=MOST
                )
            rules = self._rules[account, name] = _rules(table)
        dry_run = table.get("dry_run") is True
        made = Leash(as_capability(given), rules, None, None, dry_run=dry_run, name=name)
        made.by = f"the account {account}"
        return made.client
