"""The limits of processes that clients and guests spawn: at most those of the spawner or of the account."""

from __future__ import annotations

from dataclasses import fields
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LimitError
from wetware.process.reasons import amount
from wetware.wasm.limits import DEFAULT, Limits

if TYPE_CHECKING:
    from wetware.cluster.core.policy import AccountLimits
    from wetware.schema.core_capnp import Limits as WireLimits

__all__ = ["limits_of", "most_of"]

_NAMES: Final = tuple(limit.name for limit in fields(Limits))


def most_of(account: AccountLimits) -> Limits:
    """The most that a process of an account may use."""
    return Limits(
        **{
            limit.name: getattr(DEFAULT, limit.name) if most is None else most
            for limit in fields(Limits)
            for most in [getattr(account, limit.name, None)]
        }
    )


def limits_of(asked: WireLimits, allowed: Limits, *, tell: bool = False) -> Limits:
    """The limits of a new process, from the asked and the allowed ones; 0 asks for the default.

    Args:
        asked: the limits that the spawner asks for.
        allowed: the highest limits: the spawner's own, or those of its account.
        tell: whether a limit above the allowed one is refused; otherwise it is lowered in silence.

    Raises:
        LimitError: a limit is above the allowed one, and `tell` is set.
    """
    if asked._is_blank():  # noqa: SLF001 - most ask for nothing, and nine fields need not be read for that
        return _unasked(allowed)
    return _within(tuple([getattr(asked, name) for name in _NAMES]), allowed, tell=tell)


@lru_cache(maxsize=64)
def _within(values: tuple[Any, ...], allowed: Limits, *, tell: bool) -> Limits:
    """As `limits_of`, of the values of `_NAMES`: the runs of one program ask for the same again and again."""
    asked = dict(zip(_NAMES, values, strict=True))
    for name in _NAMES if tell else ():
        wanted, most = asked[name], getattr(allowed, name)
        if most is not None and wanted > most:
            from wetware.cluster.core.policy import AccountLimits

            more = f"; a policy of its node can allow more: limits = {{ {name} = … }}"
            raise LimitError(
                f"a process that is spawned from elsewhere gets a limit of {amount(name, most)} on {name} at "
                f"most, and not {amount(name, wanted)}{more if hasattr(AccountLimits, name) else ''}",
                limit=name,
                used=wanted,
                allowed=most,
            )

    def finite(name: str) -> int:
        return int(min(asked[name] or getattr(DEFAULT, name), getattr(allowed, name)))

    def total(name: str) -> Any:
        """A limit on a whole subtree; None where none is asked for: the spawner's then covers the child."""
        return optional(name) if asked[name] else None

    def optional(name: str) -> Any:
        wanted, most = asked[name] or None, getattr(allowed, name)
        if wanted is None or most is None:
            return most if wanted is None else wanted
        return min(wanted, most)

    return Limits(
        memory=finite("memory"),
        children=finite("children"),
        descriptors=finite("descriptors"),
        deadline=optional("deadline"),
        cpu=optional("cpu"),
        output=optional("output"),
        total_processes=total("total_processes"),
        total_memory=total("total_memory"),
        total_cpu=total("total_cpu"),
    )


@lru_cache(maxsize=64)
def _unasked(allowed: Limits) -> Limits:
    """The limits of a process that asks for none."""
    most = {name: getattr(allowed, name) for name in ("deadline", "cpu", "output")}
    for name in ("memory", "children", "descriptors"):
        most[name] = min(getattr(DEFAULT, name), getattr(allowed, name))
    return Limits(**most)
