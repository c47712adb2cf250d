"""The login policy: which accounts may log in, and what each is granted.

A configuration file (TOML):

    [login]
    policy = "only"                 # "allow": everybody; "only": the accounts below; "deny": nobody
    grant = ["view"]                # what an account gets that does not say otherwise
    limits = { processes = 20 }     # and what its processes may use

    [accounts."12D3KooW…"]
    name = "ada"                    # by which it is asked questions
    grant = ["view", "exec"]        # or "all"
    limits = { memory = "1GiB", deadline = "1h" }   # or numbers: bytes, seconds

    [accounts."12D3KooW…".leash.http]   # rules for what is granted
    max_calls = { POST = 5 }

    [accounts."12D3KooX…"]
    deny = true

Rules that hold here:

1. Deny by default: without a `[login]` table nobody is let in, without a `grant` an account gets nothing
   (test_nothing_said_is_nothing_given).
2. What is not understood is an error, never ignored: a misspelt word must not grant anything
   (test_what_is_not_understood).
3. `deny` wins over everything, and `policy = "deny"` over every account (test_deny_wins).
4. What a grant names are the session's fields (`view`, `exec`, `capStore`) and its extras by name. Whoever
   knows all that there can be (`ww start`) has other names refused.
5. A limit that an account does not name is `[login]`'s, and one that is not there either has a finite default
   where running without one would harm others (test_limits).

The named tests are in `tests/cluster/test_policy.py`.
"""

from __future__ import annotations

import difflib
import math
from dataclasses import dataclass, field, fields, replace
from typing import TYPE_CHECKING, Any, Final, Literal

from wetware.base.renamed import FORMER_LEASH_RULES, with_current_names
from wetware.base.text import toml
from wetware.base.units import parse_duration, parse_size
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError, RemoteError

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping

__all__ = ["CORE_GRANTS", "AccountLimits", "Grant", "LoginDeniedError", "Policy"]
__all__ += ["TENANT", "TENANTS", "tenant_prefix"]

CORE_GRANTS: Final = frozenset(
    {
        *("view", "exec", "capStore", "capStore:read", "capStore:write", "capStore:node", "capStore:cluster"),
        *("channels", "peering", "pubsub", "relay", "volume:", "http", "tcp", "blobs", "blobs:read"),
    }
)
"""The grants of the core; a name that ends in a colon is a prefix. Extensions declare further ones."""
LEASHED: Final = {"exec", "capStore", "channels", "pubsub", "http", "tcp", "blobs", "store", "jobs"}
"""The capabilities that can be granted on a leash."""
_LEASH_RULES: Final = {"only", "max_calls", "ask", "dry_run"}
TENANT: Final = "tenant"
"""The grant for customers: their own processes, data and work, and nothing of other accounts."""
TENANTS: Final = "tenants/"
"""The prefix of all tenants' keys and capability names."""
_PER_ACCOUNT: Final = frozenset({"view", "jobs", "secrets", "questions"})
"""The grants that `tenant` includes unchanged. Features that need a narrower form check `Grant.tenant`."""
_RULES: Final = ("allow", "only", "deny")


class LoginDeniedError(RemoteError):
    """The policy does not let in an account that has proved its key."""


@dataclass(frozen=True, slots=True)
class AccountLimits:
    """The limits of an account on a node: its processes, what each of them may use, and disk space.

    Attributes:
        processes: live processes at one time, those that its processes spawn included; None is no limit.
        memory: bytes; None is the default of a process (256 MiB), for this and the next two.
        children: live children at one time.
        descriptors: open descriptors at one time.
        deadline: seconds from the spawn; None is no limit, for this and the next two.
        cpu: seconds of processor time.
        output: bytes written.
        blobs: bytes of the blobs that the account has pinned here; None for no limit but that of the store.
        store: bytes of the keys and values that the account has written to the cluster's store, by the
            prefix of the keys; empty: no limit but that of the store.
        jobs: bytes of the records of the account's jobs, services and functions; None: as many as `store`.
    """

    processes: int | None = 1000
    memory: int | None = None
    children: int | None = None
    descriptors: int | None = None
    deadline: float | None = None
    cpu: float | None = None
    output: int | None = None
    blobs: int | None = None
    store: Mapping[str, int] = field(default_factory=dict)
    jobs: int | None = None


_SECONDS: Final = {"deadline", "cpu"}
_BYTES: Final = {"memory", "output", "blobs", "store", "jobs"}


@dataclass(frozen=True, slots=True)
class Grant:
    """The capabilities that an account gets.

    Attributes:
        names: fields of the session, and names of extras.
        everything: whether all capabilities are granted.
        limits: the limits of the account and its processes.
        leashes: the rules for single capabilities, by their names.
    """

    names: frozenset[str] = frozenset()
    everything: bool = False
    limits: AccountLimits = AccountLimits()
    leashes: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)

    def __contains__(self, name: str) -> bool:
        return self.everything or name in self.names or (name in _PER_ACCOUNT and self.tenant)

    def covers(self, other: Grant) -> bool:
        """Return True if this grant includes every capability of another one, with no new leash rules."""
        if any(other.leashes.get(name) != rules for name, rules in self.leashes.items()):
            return False
        return self.everything or (not other.everything and all(name in self for name in other.names))

    @property
    def tenant(self) -> bool:
        """Whether the grant includes `tenant`."""
        return TENANT in self.names


def tenant_prefix(account: object) -> str:
    """Return the prefix of a tenant's keys and capability names."""
    return f"{TENANTS}{account}/"


@dataclass(slots=True)
class Policy:
    """The login policy of a node. It changes when the node reloads it, so do not cache its decisions.

    Attributes:
        rule: `allow`, `only` or `deny`.
        default: the grant of accounts that have none of their own.
        accounts: the accounts with an entry of their own; None for a denied one.
        names: the accounts that have a name.
        revision: the number of updates so far.
    """

    rule: Literal["allow", "only", "deny"] = "deny"
    default: Grant = Grant()
    accounts: Mapping[PeerId, Grant | None] = field(default_factory=dict)
    names: Mapping[str, PeerId] = field(default_factory=dict)
    revision: int = field(default=0, compare=False)

    def update(self, other: Policy) -> None:
        """Take over the rules of another policy."""
        self.rule, self.default, self.accounts, self.names = (
            other.rule,
            other.default,
            other.accounts,
            other.names,
        )
        self.revision += 1

    def grant_of(self, account: PeerId) -> Grant | None:
        """Return the grant of an account; None if it may not log in."""
        if self.rule == "deny":
            return None
        return self.accounts.get(account, self.default if self.rule == "allow" else None)

    @classmethod
    def allow_all(cls) -> Policy:
        """Let everybody in and give everything, and as many processes as the node has room for."""
        return cls("allow", Grant(everything=True, limits=AccountLimits(processes=None)))

    @classmethod
    def only(cls, accounts: Iterable[PeerId], grant: Grant) -> Policy:
        """Let these accounts in, each with the same grant."""
        return cls("only", Grant(), dict.fromkeys(accounts, grant))

    @classmethod
    def parse(cls, text: str, *, grants: Collection[str] | None = None) -> Policy:
        """Read a policy from TOML.

        Args:
            text: the policy.
            grants: all names that can be granted, as in `CORE_GRANTS`; None to accept any name.

        Raises:
            LocalError: something in it is not understood; the message says where.
        """
        tree = toml(text)
        _known("the policy", tree, {"login", "accounts"})
        login = _table("login", tree.get("login", {}))
        _known("[login]", login, {"policy", "grant", "limits", "leash"})
        rule = login.get("policy", "deny")
        if rule not in _RULES:
            raise LocalError(f"[login] has a policy of {rule!r}: it is one of {', '.join(_RULES)}")
        limits = _limits("[login]", login.get("limits", {}), AccountLimits())
        leashes = _leashes("[login]", login.get("leash", {}))
        default = replace(_grant("[login]", login.get("grant", []), grants), limits=limits, leashes=leashes)
        accounts: dict[PeerId, Grant | None] = {}
        names: dict[str, PeerId] = {}
        for name, entry in _table("accounts", tree.get("accounts", {})).items():
            where = f"[accounts.{name[:60]!r}]"
            try:
                account = PeerId.parse(name)
            except LocalError as error:
                raise LocalError(f"{where}: {error}") from None
            _known(where, _table(where, entry), {"name", "grant", "limits", "leash", "deny"})
            if (called := entry.get("name")) is not None:
                if not isinstance(called, str) or not called.strip() or called in names:
                    raise LocalError(f"{where}: a name is a text that no other account has")
                names[called] = account
            deny = entry.get("deny", False)
            if not isinstance(deny, bool):
                raise LocalError(f"{where}: deny is true or false")
            grant = _grant(where, entry["grant"], grants) if "grant" in entry else default
            limits = _limits(where, entry.get("limits", {}), default.limits)
            leashes = {**default.leashes, **_leashes(where, entry.get("leash", {}))}
            accounts[account] = None if deny else replace(grant, limits=limits, leashes=leashes)
        return cls(rule, default, accounts, names)

    def decide(self, account: PeerId) -> Grant:
        """The grant of an account.

        Raises:
            LoginDeniedError: the account is not let in.
        """
        grant = self.grant_of(account)
        if grant is None:
            raise LoginDeniedError(f"the account {account} may not log in here: ask who runs this node")
        return grant

    def is_called(self, account: PeerId, name: str) -> bool:
        """Whether a name is that of an account: the one that it has here, or its peer id.

        Without entries for accounts, none has a name: each is called by every name that is no peer id.
        """
        if self.rule == "allow" and not self.accounts and self.default.everything and not _is_peer(name):
            return True
        return self.names.get(name) == account or name == str(account)


def _is_peer(name: str) -> bool:
    try:
        PeerId.parse(name)
    except LocalError:
        return False
    return True


def _table(where: str, value: Any) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise LocalError(f"{where} is to be a table")
    return value


def _known(where: str, table: dict[str, Any], known: set[str]) -> None:
    unknown = sorted(set(table) - known)
    if unknown:
        raise LocalError(
            f"{where} has {unknown[0][:60]!r}, which is unknown: there are {', '.join(sorted(known))}"
        )


def _limits(where: str, value: Any, base: AccountLimits) -> AccountLimits:
    where = f"limits of {where}"
    kinds = {
        name: name.partition(":")[0] if name.startswith("store:") else name for name in _table(where, value)
    }
    _known(where, dict.fromkeys(kinds.values()), {field.name for field in fields(AccountLimits)})
    said: dict[str, Any] = {
        name: _limit(f"{where}: {name}", kinds[name], most) for name, most in value.items()
    }
    parts = {name: said.pop(name) for name, kind in kinds.items() if kind == "store"}
    store = {**base.store, **{name.partition(":")[2]: most for name, most in parts.items()}}
    return replace(base, **said, store=store)


def _leashes(where: str, value: Any) -> Mapping[str, Mapping[str, Any]]:
    _known(f"leash of {where}", _table(f"leash of {where}", value), LEASHED)
    for name, rules in value.items():
        leash = f"leash.{name} of {where}"
        _known(leash, with_current_names(_table(leash, rules), FORMER_LEASH_RULES), _LEASH_RULES)
    return dict(value)


def _limit(where: str, name: str, most: Any) -> int | float:
    """One limit: a number, or the same words as on the command line."""
    if isinstance(most, str) and name in _SECONDS | _BYTES:
        try:
            return parse_duration(most) if name in _SECONDS else parse_size(most)
        except ValueError as error:
            raise LocalError(f"{where}: {error}") from None
    if name in _SECONDS:
        if type(most) not in (int, float) or not 0 <= most < math.inf:
            raise LocalError(f'{where} is a time, such as "1h" or 3600 (seconds), and not {most!r}')
    elif type(most) is not int or most < 0:
        what = 'a size, such as "64MiB" or a number of bytes' if name in _BYTES else "a whole number"
        raise LocalError(f"{where} is {what}, 0 or more, and not {most!r}")
    return most  # type: ignore[no-any-return]  # it has just been looked at


def _grant(where: str, value: Any, grants: Collection[str] | None) -> Grant:
    if value == "all":
        return Grant(everything=True)
    if value == TENANT:
        value = [TENANT]
    if not isinstance(value, list) or not all(isinstance(name, str) and name for name in value):
        raise LocalError(f'{where}: a grant is "all" or a list of names, or "tenant"')
    if "all" in value:
        raise LocalError(f'{where}: "all" stands alone, not in a list')
    if grants is not None:
        grants = {*grants, TENANT}
        unknown = [name for name in value if not _is_granted(name, grants)]
        if unknown:
            raise LocalError(f"{where} grants what is unknown: {_meant(unknown, grants)}")
    return Grant(frozenset(value))


def _is_granted(name: str, grants: Collection[str]) -> bool:
    kind, colon, rest = name.partition(":")
    return bool(rest and kind + colon in grants) or (name in grants and not name.endswith(":"))


def _meant(unknown: list[str], grants: Collection[str]) -> str:
    """Error text: unknown grants, each with the known one that it resembles, and all known ones."""
    known = sorted(f"{each}NAME" if each.endswith(":") else each for each in grants)
    said = []
    for name in unknown[:8]:
        close = difflib.get_close_matches(name, known, 1)
        said.append(f"{name[:60]!r} (did you mean {close[0]!r}?)" if close else repr(name[:60]))
    return f"{', '.join(said)}; there are {', '.join(known)}"
