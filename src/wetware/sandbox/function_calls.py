"""Calls a function that a session's code has defined, as one step. `guest/snippets.py` is the other end."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from wetware.base.guest_protocol.snippet_request import CALL_SOURCE, CALL_VARIABLE
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.sandbox.result import Result

__all__ = ["call_function"]


async def call_function(
    run: Callable[[str, Mapping[str, object]], Awaitable[Result]],
    name: object,
    args: Sequence[object],
    kwargs: object,
) -> Result:
    """Call a function through `run`, which takes source and values."""
    if not (isinstance(name, str) and name.isidentifier()):
        raise LocalError(f"invalid function name {name!r:.60}: pass the name of a global variable, as text")
    named = {} if kwargs is None else kwargs
    if not (isinstance(named, Mapping) and all(isinstance(key, str) for key in named)):
        raise LocalError(f"invalid kwargs of type {type(kwargs).__name__}: use a mapping of names to values")
    # The last item asks for types in the function's own calls.
    return await run(CALL_SOURCE, {CALL_VARIABLE: [name, list(args), dict(named), True]})
