"""Caps a new process's limits so that they do not exceed the limits of its account or its spawner."""

from __future__ import annotations

from dataclasses import fields
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LimitError
from wetware.process.reasons import amount
from wetware.wasm.limits import DEFAULT_LIMITS, Limits

if TYPE_CHECKING:
    from wetware.cluster.core.policy import AccountLimits
    from wetware.schema.core_capnp import Limits as WireLimits

__all__ = ["cap_limits", "effective_limits", "limits_as_fields", "max_limits_for"]

_LIMIT_NAMES: Final = tuple(limit.name for limit in fields(Limits))


def max_limits_for(account: AccountLimits) -> Limits:
    """Return the maximum limits for a process of an account."""
    return Limits(
        **{
            limit.name: getattr(DEFAULT_LIMITS, limit.name) if maximum is None else maximum
            for limit in fields(Limits)
            for maximum in [getattr(account, limit.name, None)]
        }
    )


def limits_as_fields(limits: Limits) -> dict[str, float]:
    """Return the limits that are set, as in a message: there, `subprocesses` is one more than the limit."""
    found = {name: value for name in _LIMIT_NAMES if (value := getattr(limits, name)) is not None}
    return found if limits.subprocesses is None else found | {"subprocesses": limits.subprocesses + 1}


def effective_limits(asked: WireLimits, allowed: Limits, *, strict: bool = False) -> Limits:
    """Combine the requested and the allowed limits of a new process. A value of 0 requests the default.

    Args:
        asked: the limits that the spawner requests.
        allowed: the maximum limits: the spawner's own, or those of its account.
        strict: whether to reject a limit that is too high, instead of silently lowering it.

    Raises:
        LimitError: a limit is too high, and `strict` is set.
    """
    if asked._is_blank():  # noqa: SLF001 - the common case: skip reading the fields
        return _default_limits(allowed)
    return _cached_effective_limits(
        tuple([getattr(asked, name) for name in _LIMIT_NAMES]), allowed, strict=strict
    )


@lru_cache(maxsize=64)
def cap_limits(asked: Limits, allowed: Limits) -> Limits:
    """Cap a `Limits` object at `allowed`, like `effective_limits` with `strict=True`.

    Fields of `asked` that have their default value count as not requested.
    """
    given = limits_as_fields(asked)
    values = (
        0 if getattr(asked, name) == getattr(DEFAULT_LIMITS, name) else given[name] for name in _LIMIT_NAMES
    )
    return _cached_effective_limits(tuple(values), allowed, strict=True)


@lru_cache(maxsize=64)
def _cached_effective_limits(values: tuple[Any, ...], allowed: Limits, *, strict: bool) -> Limits:
    """Implement `effective_limits` on hashable values. Cached, since runs often request the same limits."""
    asked = dict(zip(_LIMIT_NAMES, values, strict=True))
    asked["subprocesses"] -= 1  # -1 if it was not requested
    counts = [each for each in (asked["subprocesses"], allowed.subprocesses) if each not in (None, -1)]
    for name in _LIMIT_NAMES if strict else ():
        wanted, maximum = asked[name], getattr(allowed, name)
        if maximum is not None and wanted > maximum:
            from wetware.cluster.core.policy import AccountLimits

            more = f"; the node's policy can allow more: limits = {{ {name} = … }}"
            raise LimitError(
                f"the {name} limit of a remotely spawned process can be at most {amount(name, maximum)}, "
                f"not {amount(name, wanted)}{more if hasattr(AccountLimits, name) else ''}",
                limit=name,
                used=wanted,
                allowed=maximum,
            )

    def finite(name: str) -> int:
        return int(min(asked[name] or getattr(DEFAULT_LIMITS, name), getattr(allowed, name)))

    def total(name: str) -> Any:
        """Return the requested limit for the whole process tree, or None if none was requested.

        With None, only the spawner's limit applies.
        """
        return optional(name) if asked[name] else None

    def optional(name: str) -> Any:
        wanted, maximum = asked[name] or None, getattr(allowed, name)
        if wanted is None or maximum is None:
            return maximum if wanted is None else wanted
        return min(wanted, maximum)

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
        subprocesses=min(counts, default=None),
        files=optional("files"),
    )


@lru_cache(maxsize=64)
def _default_limits(allowed: Limits) -> Limits:
    """Return the default limits for a process that does not request any."""
    maximum = {
        name: getattr(allowed, name) for name in ("deadline", "cpu", "output", "subprocesses", "files")
    }
    for name in ("memory", "children", "descriptors"):
        maximum[name] = min(getattr(DEFAULT_LIMITS, name), getattr(allowed, name))
    return Limits(**maximum)
