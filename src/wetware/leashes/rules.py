"""The rules of a leash, and what they say of a call: it passes, is refused, or somebody is asked.

Rules that hold here:

1. What `only` leaves out is refused, and nobody is asked.
2. A call that `max_calls` counts is allowed until the count is used up. After that it is refused, or needs
   approval if `ask` covers it.
3. A method that `ask` names and `max_calls` does not needs approval every time; without `max_calls`, every
   method does. Approved calls are not counted.
4. A call has several names where it is a request of HTTP: its method there, such as POST, too. A rule for any
   of them holds (test_nothing_passes_that_the_rules_refuse).

The named test is in `tests/leashes/test_leash.py`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping
from typing import TYPE_CHECKING, TypeAlias

from wetware.base.allowance import Allowance
from wetware.base.records import record
from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from wetware.leashes.calls import LeashedCall

__all__ = ["Ask", "Asked", "Rules", "Who"]

Who: TypeAlias = "str | bool | Callable[[LeashedCall], object | Awaitable[object]]"
"""The decider: an account by its name, True for the user who runs this program, or a function of the call."""
Asked: TypeAlias = "Who | Collection[str] | Mapping[str, Who] | None"
"""The decider for calls that `max_calls` does not permit; or the deciders for named ones."""


@record(frozen=True, slots=True)
class Ask:
    """A call that somebody is asked about.

    Attributes:
        who: the name of an account, empty for the user who runs this program; or a function.
    """

    who: str | Callable[[LeashedCall], object]


class Rules:
    """The rules of one leash, and what is left of its counts.

    Args:
        only: the names of the methods that can be called; None for all.
        max_calls: the maximum number of calls, in total or per method.
        ask: who is asked, and about what.

    Raises:
        LocalError: a rule is not understood.
    """

    def __init__(
        self, only: Collection[str] | None, max_calls: int | Mapping[str, int] | None, ask: Asked
    ) -> None:
        self._only = None if only is None else frozenset(only)
        self._counted = max_calls is not None
        self._allowance = Allowance(max_calls, "calls")
        self._named: dict[str, Ask] = {}
        self._others: Ask | None = None
        if isinstance(ask, Mapping):
            self._named = {name: _asked(who) for name, who in ask.items()}
        elif isinstance(ask, str | bool) or callable(ask):
            self._others = None if ask is False else _asked(ask)
        elif ask is not None:
            self._named = {name: Ask("") for name in ask}
        self.names = {*(only or ()), *(max_calls if isinstance(max_calls, Mapping) else ()), *self._named}

    @property
    def asks(self) -> bool:
        """Whether anybody is asked."""
        return self._others is not None or bool(self._named)

    def decide(self, *names: str) -> str | Ask:
        """Why a call of these names is refused, empty where it passes; or who is asked.

        A call that passes is counted.
        """
        if self._only is not None and self._only.isdisjoint(names):
            granted = ", ".join(sorted(self._only)) or "nothing"
            return f"{names[0] or 'the call'} was not granted; granted: {granted}"
        named = next((self._named[name] for name in names if name in self._named), None)
        if named is not None and not self._allowance.names(*names):
            return named
        if self._others is not None and not self._counted:
            return self._others
        try:
            self._allowance.take(*names)
        except LimitError as error:
            return named or self._others or str(error)
        return ""


def _asked(who: Who) -> Ask:
    if who is True:
        return Ask("")
    if isinstance(who, str) and who:
        return Ask(who)
    if callable(who):
        return Ask(who)
    raise LocalError(
        f"who is asked is the name of an account, true for yourself, or a function, and not {who!r}"
    )
