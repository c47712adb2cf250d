"""The rules of a leash, which decide whether a call is allowed, is refused, or needs approval.

Invariants:

1. A method that `only` omits is refused without asking for approval.
2. A call that `max_calls` counts is allowed until the count is used up. After that it is refused, or needs
   approval if `ask` covers it.
3. A method that is listed in `ask` but not in `max_calls` needs approval for every call. If `max_calls` is
   not set, this applies to all methods that `ask` covers. Approved calls are not counted.
4. An HTTP request also has its HTTP method, such as POST, as a second name. A rule for either name applies.
   A rule for `request`, which sends any HTTP method, never overrides the approver of one HTTP method.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping
from http import HTTPMethod
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.base.allowance import UsageLimiter
from wetware.base.records import record
from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from wetware.leashes.calls import LeashedCall

__all__ = ["HTTP_METHODS", "ApprovalRule", "Approver", "NeedsApproval", "Rules", "check_rule_types"]

HTTP_METHODS: Final = frozenset(HTTPMethod.__members__)

Approver: TypeAlias = "str | bool | Callable[[LeashedCall], object | Awaitable[object]]"
"""An approver: an account name, True for the user who runs this program, or a function of the call."""
ApprovalRule: TypeAlias = "Approver | Collection[str] | Mapping[str, Approver] | None"
"""The approver for calls beyond `max_calls`, or the approvers for individual methods."""


@record(frozen=True, slots=True)
class NeedsApproval:
    """The result of `Rules.decide` for a call that must be approved first.

    Attributes:
        who: An account name, empty for the user who runs this program, or a function.
    """

    who: str | Callable[[LeashedCall], object]


class Rules:
    """The call rules of one revocable proxy (leash), and the numbers of calls that are still allowed.

    Args:
        only: The names of the methods that can be called; None for all.
        max_calls: The maximum number of calls, in total or per method.
        ask: Who approves which calls.

    Raises:
        LocalError: A rule is invalid.
    """

    def __init__(
        self, only: Collection[str] | None, max_calls: int | Mapping[str, int] | None, ask: ApprovalRule
    ) -> None:
        if only and isinstance(only, str):
            raise LocalError(f"`only` must be a list of names, such as [{only!r}]")
        self._allowed_methods = None if only is None else frozenset(only)
        self._has_call_limit = max_calls is not None
        self._allowance = UsageLimiter(max_calls, "calls")
        self._approvers: dict[str, NeedsApproval] = {}
        self._default_approver: NeedsApproval | None = None
        if isinstance(ask, Mapping):
            self._approvers = {name: _parse_approver(who) for name, who in ask.items()}
        elif isinstance(ask, str | bool) or callable(ask):
            self._default_approver = None if ask is False else _parse_approver(ask)
        elif ask is not None:
            self._approvers = {name: NeedsApproval("") for name in ask}
        self.names = {*(only or ()), *(max_calls if isinstance(max_calls, Mapping) else ()), *self._approvers}

    @property
    def may_need_approval(self) -> bool:
        """Whether any call can need approval."""
        return self._default_approver is not None or bool(self._approvers)

    def allows_any(self, *names: str) -> bool:
        """Return whether `only` allows at least one of the methods."""
        return self._allowed_methods is None or not self._allowed_methods.isdisjoint(names)

    def restricts(self, name: str) -> bool:
        """Return whether a method has its own limit or approver."""
        return name in self._approvers or self._allowance.has_limit_for(name)

    def decide(self, name: str, http_method: str | None = None) -> str | NeedsApproval:
        """Decide on a call: return "" if it is allowed, the reason if it is refused, or else `NeedsApproval`.

        An allowed call is counted. `http_method` is given, in upper case, if the call sends an HTTP request.
        """
        names = (name,) if http_method is None else (http_method, name)
        if not self.allows_any(*names):
            granted = ", ".join(sorted(self._allowed_methods or ())) or "nothing"
            refused = http_method if http_method in HTTP_METHODS else name or "the call"
            return f"{refused} was not granted; granted: {granted}"
        named = next((self._approvers[each] for each in names if each in self._approvers), None)
        # Otherwise `max_calls={"request": 10}` would let ten POST requests skip the approver for POST.
        exempting = names[:1] if name == "request" and http_method in self._approvers else names
        if named is not None and not self._allowance.has_limit_for(*exempting):
            return named
        if self._default_approver is not None and not self._has_call_limit:
            return self._default_approver
        try:
            self._allowance.consume(*names)
        except LimitError as error:
            return named or self._default_approver or str(error)
        return ""


def check_rule_types(table: Mapping[str, object]) -> None:
    """Raise `LocalError` if a rule in a leash file or a policy has a type that would be misread."""
    only, ask = table.get("only"), table.get("ask")
    if only is not None and not _is_list_of_names(only):
        raise LocalError(f"`only` must be a list of names, not {only!r}")
    if isinstance(ask, list) and not _is_list_of_names(ask):
        raise LocalError(f"`ask` must be an approver or a list of names, not {ask!r}")
    if not isinstance(dry_run := table.get("dry_run", False), bool):
        raise LocalError(f"`dry_run` must be true or false, without quotes, not {dry_run!r}")


def _is_list_of_names(value: object) -> bool:
    return isinstance(value, list | tuple | set | frozenset) and all(isinstance(name, str) for name in value)


def _parse_approver(who: Approver) -> NeedsApproval:
    if who is True:
        return NeedsApproval("")
    if isinstance(who, str) and who:
        return NeedsApproval(who)
    if callable(who):
        return NeedsApproval(who)
    raise LocalError(f"invalid approver {who!r}: use an account name, true for yourself, or a function")
