"""Caps a new process's limits so that they do not exceed the limits of its account or its spawner."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING

from wetware.base.limit_table import DEFAULTS, resolve
from wetware.errors import LimitError
from wetware.process.reasons import amount
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from wetware.base.limit_table import Values

__all__ = ["limits_for_spawn"]


def _above_policy(name: str, wanted: float, maximum: float) -> LimitError:
    """Return the error for a limit that is higher than the account's."""
    return LimitError(
        f"the {name} limit of a remotely spawned process can be at most {amount(name, maximum)}, "
        f"not {amount(name, wanted)}; the node's policy can allow more: limits = {{ {name} = … }}",
        limit=name,
        used=wanted,
        allowed=maximum,
    )


def limits_for_spawn(asked: Values, allowed: Limits, *, is_child: bool = False) -> Limits:
    """Return the limits of a new process. `allowed` has those of its account, or of its parent if `is_child`.

    A child's limits are lowered. Raises `LimitError` if an account asks for too much.
    """
    return _cached_limits(tuple(asked.items()), allowed, is_child=is_child)


@lru_cache(maxsize=64)
def _cached_limits(asked: tuple[tuple[str, float | None], ...], allowed: Limits, *, is_child: bool) -> Limits:
    if not is_child:
        return Limits.of(resolve(dict(asked), {}, allowed.as_dict(), _above_policy))
    ceiling = allowed.own.as_dict()  # the child counts against its parent's totals in any case
    inherited = {name: value for name, value in ceiling.items() if DEFAULTS[name] is None}
    return Limits.of(resolve(dict(asked), inherited, ceiling))
