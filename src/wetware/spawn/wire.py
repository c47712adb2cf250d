"""Converts spawn arguments to and from a `SpawnRequest`. Clients and guests write it; nodes read it.

Invariants:

1. An argument that is sent unchanged needs no code here: it is written to, and read from, the `SpawnRequest`
   field of the same name. An unset field means that the argument was not given.
2. A request grants nothing by itself: `host/executor_capability.py` and `host/guest_sessions.py` decide what
   the process gets.
"""

from __future__ import annotations

import sys
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, cast

from wetware.base.limit_table import LimitFields, non_default, parse_limits
from wetware.capnp.client import Client
from wetware.capnp.hooks import Hook
from wetware.capnp.members import non_null_fields
from wetware.capnp.runtime import Server
from wetware.errors import LocalError
from wetware.schema.core_capnp import SpawnRequest
from wetware.spawn.calls.host_objects import as_capability
from wetware.spawn.lineage import Lineage, current_lineage
from wetware.spawn.spec import SpawnSpec, capability_of, is_isolated, reuse_label_of
from wetware.spawn.wire_limits import encode_limits

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from wetware.schema.core_capnp import (
        Executor,
        Limits_Fields,
        Session,
        SpawnRequest_Builder,
        State,
        Volume,
    )
    from wetware.wasm.limits import Limits

__all__ = [
    "PROTOCOL_REVISION",
    "ProgramForFiles",
    "decode_spawn_arguments",
    "new_spawn_request",
    "offered_capability",
    "session_arguments",
]

PROTOCOL_REVISION: Final = 6
"""The protocol revision offered to clients and guests (`core.capnp:Session.local`)."""

_OUTPUT_MODES_TO_WIRE: Final = {
    "null": SpawnRequest.Output.NULL,
    "capture": SpawnRequest.Output.CAPTURE,
    "pipe": SpawnRequest.Output.PIPE,
    "inherit": SpawnRequest.Output.INHERIT,
}
_OUTPUT_MODES_FROM_WIRE: Final = {output: name for name, output in _OUTPUT_MODES_TO_WIRE.items()}
_ARGUMENTS_WITHOUT_SESSION: Final = {"local": {"host": ""}}
"""The arguments for a request without a session. The default of `local` would reveal the host name."""
_CHANNELS_FROM_WIRE: Final = {
    SpawnRequest.Channel.AUTOMATIC: "auto",
    SpawnRequest.Channel.STREAM: "stream",
    SpawnRequest.Channel.LISTENER: "listener",
    SpawnRequest.Channel.NONE: "none",
}
_TRANSLATED_ARGUMENTS: Final = frozenset(
    {"args", "name", "env", "dirs", "limits", "stdin", "stdout", "stderr"}
    | {"executor", "cap_store", "capabilities", "view", "isolation", "isolation_label"}
)
"""The arguments that are represented differently in the request."""
_PASS_THROUGH_ARGUMENTS: Final = tuple(
    name for name in SpawnSpec.__annotations__ if name not in _TRANSLATED_ARGUMENTS
)


class ProgramForFiles(NamedTuple):
    """A Python program to spawn with the native modules of a snapshot's files (`SpawnRequest.modulesOf`)."""

    program: bytes | Path
    files: State


class Spawner(Protocol):
    """The party that asks for a process to be spawned: a client's `RemoteNode`, or a guest's `Host`."""

    session: Session

    @property
    def executor(self) -> Executor:
        """The spawner's executor. Raises `LocalError` if none was granted."""

    def volume(self, name: str) -> Volume:
        """Return a granted volume. Raises `LocalError` if it was not granted."""


# --- writing ---
def offered_capability(given: object) -> Client | Server | None:
    """Like `as_capability`, for a name, which many can reach. None stands for the null capability."""
    if given is None or isinstance(given := capability_of(given), Client | Server | Hook):
        return cast("Client | Server | None", given)
    package = type(given).__module__.partition(".")[0]
    if not callable(given) and (package == "wetware" or package in sys.stdlib_module_names):
        raise LocalError(  # such as a node or a path
            f"a {type(given).__name__} is not a capability: offer a function, or an object of your own class"
        )
    return as_capability(given)


def new_spawn_request(
    spec: SpawnSpec, spawner: Spawner, *, output: str, inherits: bool
) -> SpawnRequest_Builder:
    """Build the `SpawnRequest` for a new process. The caller still has to set the program.

    Args:
        spec: The spawn arguments.
        spawner: The requester, which can grant only capabilities that it holds.
        output: The default for `stdout` and `stderr`. The node is asked to retain the end of each stream,
            unless `spec` sets it to "null".
        inherits: Whether the node can pass on the spawner's output. If not, an inherited stream becomes a
            pipe, and the caller must copy it (`output_copy.py`).

    Raises:
        LocalError: An argument is invalid, or the spawner lacks a capability that it tries to grant.
    """
    given, own = cast("dict[str, Any]", spec), spawner.session
    request = SpawnRequest.new(
        stdout=_output_mode_to_wire(given.get("stdout", output), inherits=inherits),
        stderr=_output_mode_to_wire(given.get("stderr", output), inherits=inherits),
        retain_stdout=given.get("stdout") != "null",
        retain_stderr=given.get("stderr") != "null",
        isolated=is_isolated(given.get("isolation", "shared")),
    )
    # Empty fields stay null, which reads the same and takes no time to write or read.
    if not inherits and "inherit" in (given.get("stdout"), given.get("stderr")):
        if given.get("detached"):
            raise LocalError(
                "a detached process cannot inherit this program's output: read it with `ww logs`"
            )
        request.log_pipes = True
        # A pipe that the caller has asked for keeps only its unread bytes.
        request.retain_stdout = given.get("stdout") not in ("null", "pipe")
        request.retain_stderr = given.get("stderr") not in ("null", "pipe")
    if given.get("name"):
        request.name = given["name"]
    if given.get("isolation") == "auto":
        request.may_share = True
    if label := reuse_label_of(given):
        request.reuse_label = label
    if given.get("args"):
        request.args = list(given["args"])
    if given.get("env"):
        request.env = [{"name": name, "value": value} for name, value in given["env"].items()]
    if (limits := given.get("limits")) is not None and (fields := _limits_to_wire(limits)):
        request.limits = fields
    for name in given.keys() - _TRANSLATED_ARGUMENTS:
        if given[name] is not None and hasattr(SpawnRequest, name):
            setattr(request, name, capability_of(given[name]))
    if (lineage := current_lineage()) is not None:
        request.lineage = lineage.fields()
    stdin = given.get("stdin", "closed")
    if isinstance(stdin, bytes):
        request.stdin, request.stdin_content = SpawnRequest.Input.CONTENT, stdin
    elif stdin == "pipe":
        request.stdin = SpawnRequest.Input.PIPE
    elif stdin != "closed":
        raise LocalError(f"unsupported stdin {stdin!r}; choose 'closed', 'pipe', or give bytes")
    if executor := given.get("executor"):
        held = spawner.executor
        request.session.exec = (
            held if executor == "all" else held.narrowed(cluster=executor == "cluster").executor
        )
    if given.get("view") or executor == "cluster":
        if not own.view:
            raise LocalError("cannot grant the cluster view: the spawning program does not have it")
        request.session.view = own.view
    if cap_store := given.get("cap_store"):
        request.session.cap_store = own.cap_store if cap_store is True else capability_of(cap_store)
        if not request.session.cap_store:
            raise LocalError("cannot grant a capability store: this program was not granted one")
    if capabilities := given.get("capabilities"):
        extras = request.session.init_extra(len(capabilities))
        for extra, (key, held) in zip(extras, capabilities.items(), strict=True):
            extra.name, extra.client = key, as_capability(held)
    if dirs := _resolve_volumes(given.get("dirs"), spawner):
        for place, (path, granted) in zip(request.init_dirs(len(dirs)), dirs.items(), strict=True):
            place.path, place.volume = path, granted
    return request


def _output_mode_to_wire(kind: Any, *, inherits: bool) -> SpawnRequest.Output:
    if not isinstance(kind, str) or kind not in _OUTPUT_MODES_TO_WIRE:
        raise LocalError(
            f"unsupported output {kind!r}; choose {' or '.join(map(repr, _OUTPUT_MODES_TO_WIRE))}"
        )
    return _OUTPUT_MODES_TO_WIRE["pipe" if kind == "inherit" and not inherits else kind]


def _limits_to_wire(limits: Limits | Mapping[str, object]) -> Limits_Fields:
    """Encode the limits that differ from the defaults."""
    if isinstance(limits, LimitFields):
        return _cached_limits_to_wire(limits)
    return encode_limits(non_default(parse_limits(limits)))


@lru_cache(maxsize=64)
def _cached_limits_to_wire(limits: Limits) -> Limits_Fields:
    return _limits_to_wire(limits.given)


def _resolve_volumes(dirs: Any, spawner: Spawner) -> Mapping[str, Volume]:
    if not dirs:
        return {}
    if not hasattr(dirs, "items"):
        raise LocalError(
            "a local directory cannot be granted to a remote process; grant a volume of its node: "
            'dirs={"/data": "the volume\'s name"}'
        )
    return {path: spawner.volume(given) if isinstance(given, str) else given for path, given in dirs.items()}


# --- reading ---
def decode_spawn_arguments(request: SpawnRequest, inherited: Mapping[str, Any]) -> dict[str, Any]:
    """Decode a request's spawn arguments, except its program, limits, lists, parent and links.

    Args:
        request: The request from a client or a guest.
        inherited: The spawner's output streams, by name.

    Raises:
        LocalError: A detached process requests a pipe, which would have no reader.
    """
    given = non_null_fields(request)
    arguments: dict[str, Any] = {
        **(session_arguments(request.session) if "session" in given else _ARGUMENTS_WITHOUT_SESSION),
        **{
            name: _detached_copy(value)
            for name in _PASS_THROUGH_ARGUMENTS
            if (value := getattr(request, name))
        },
        "name": (request.name or None) if "name" in given else None,
        "channel": _CHANNELS_FROM_WIRE.get(request.channel, "auto"),
        "numbered": request.numbered,
    }
    if "lineage" in given:
        arguments["lineage"] = Lineage.read(request.lineage)
    if (stdin := request.stdin) == SpawnRequest.Input.PIPE:
        arguments["stdin"] = "pipe"
    elif stdin == SpawnRequest.Input.CONTENT:
        arguments["stdin"] = bytes(request.stdin_content)
    for name, requested in (("stdout", request.stdout), ("stderr", request.stderr)):
        kind = _OUTPUT_MODES_FROM_WIRE.get(requested, "null")
        if kind == "pipe" and request.detached:
            raise LocalError("a detached process cannot pipe its output; capture it instead")
        arguments[name] = inherited[name] if kind == "inherit" else kind
    return arguments


def _detached_copy(value: Any) -> Any:
    """Copy a value if it is a view into the message. A view would keep the whole message in memory."""
    return bytes(value) if isinstance(value, memoryview) else value


def session_arguments(session: Session) -> dict[str, Any]:
    """Return the spawn arguments for the capabilities in a spawner's `Session`, except its `extra`."""
    local = session.local
    return {
        "view": session.view or None,
        "executor": session.exec or None,
        "cap_store": session.cap_store or None,
        "local": {"host": local.host, "peer": local.peer, "server": local.server},
    }
