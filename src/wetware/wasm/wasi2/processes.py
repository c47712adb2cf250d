"""The functions of `ww:guest/host` for subprocesses. The node or worker supplies their handlers."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.files.file_types import EINTR
from wetware.wasm.runtime.typed_hostcall import ComponentFunction

if TYPE_CHECKING:
    from wetware.wasm.runtime.typed_hostcall import Handler

__all__ = ["PROCESS_FUNCTIONS"]


def _lazy(name: str) -> Handler:
    return lambda caller, *arguments: caller.subprocess_handler(name)(caller, *arguments)


PROCESS_FUNCTIONS: Final = {
    "spawn-process": ComponentFunction(_lazy("spawn"), again=_lazy("finish_spawn")),
    "spawn-hint": ComponentFunction(_lazy("spawn_hint")),
    "control-process": ComponentFunction(_lazy("control"), cut=lambda *_: -EINTR),
    "process-start": ComponentFunction(_lazy("describe_start")),
}
