"""The functions of `ww:guest/host` for subprocesses. Their handlers are loaded on first use."""

from __future__ import annotations

from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Final

from wetware.wasm.component.hostcall import ComponentFunction
from wetware.wasm.wasi2.file_types import EINTR

if TYPE_CHECKING:
    from wetware.wasm.component.hostcall import Handler

__all__ = ["PROCESS_FUNCTIONS", "handler"]


@cache
def handler(name: str) -> Handler:
    """Return a function of `posix/python/calls.py`, which most processes never need."""
    found: Handler = getattr(import_module("wetware.wasm.posix.python.calls"), name)
    return found


def _lazy(name: str) -> Handler:
    return lambda *arguments: handler(name)(*arguments)  # noqa: PLW0108 - it delays the import


PROCESS_FUNCTIONS: Final = {
    "spawn-process": ComponentFunction(_lazy("spawn"), again=_lazy("finish_spawn")),
    "spawn-hint": ComponentFunction(_lazy("spawn_hint")),
    "control-process": ComponentFunction(_lazy("control"), cut=lambda *_: -EINTR),
    "process-start": ComponentFunction(_lazy("describe_start")),
}
