"""The arguments of a spawn as a `SpawnRequest`, both ways: clients and guests write it, nodes read it.

Rules that hold here:

1. An argument whose value is sent unchanged needs no line here: the field of `SpawnRequest` with its name
   carries it, and arguments of `SpawnSpec` are read from there, too. An unset field stands for an argument
   that was not given.
2. A request is no grant: `host/executor_capability.py` and `host/guest_sessions.py` decide what the process
   gets.
"""

from __future__ import annotations

from dataclasses import fields, is_dataclass
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from wetware.errors import LocalError
from wetware.schema.core_capnp import SpawnRequest
from wetware.spawn.host_objects import as_capability
from wetware.spawn.spec import SpawnSpec, capability_of, is_isolated

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.schema.core_capnp import Executor, Limits_Fields, Session, SpawnRequest_Builder, Volume
    from wetware.wasm.limits import Limits

__all__ = ["REVISION", "arguments_of", "new_request", "session_arguments"]

REVISION: Final = 1
"""The revision of this version's service to clients and programs (`core.capnp:Session.local`)."""

_OUTPUTS: Final = {
    "null": SpawnRequest.Output.NULL,
    "capture": SpawnRequest.Output.CAPTURE,
    "pipe": SpawnRequest.Output.PIPE,
    "inherit": SpawnRequest.Output.INHERIT,
}
_CHANNELS: Final = {
    SpawnRequest.Channel.AUTOMATIC: "auto",
    SpawnRequest.Channel.STREAM: "stream",
    SpawnRequest.Channel.LISTENER: "listener",
    SpawnRequest.Channel.NONE: "none",
}
_TRANSLATED: Final = frozenset(
    {"args", "name", "env", "dirs", "limits", "stdin", "stdout", "stderr"}
    | {"executor", "cap_store", "capabilities", "view", "isolation"}
)
"""The arguments whose values have another form in the request."""
_AS_GIVEN: Final = tuple(name for name in SpawnSpec.__annotations__ if name not in _TRANSLATED)


class Spawner(Protocol):
    """The object that asks for a process: a client's `RemoteNode`, or a guest's `Host`."""

    session: Session

    @property
    def executor(self) -> Executor:
        """The spawner's executor. Raises `LocalError` where none was granted."""

    def volume(self, name: str) -> Volume:
        """A granted volume. Raises `LocalError` for a volume that was not granted."""


# --- writing ---
def new_request(spec: SpawnSpec, spawner: Spawner, *, output: str, inherits: bool) -> SpawnRequest_Builder:
    """The request for a process, without its program.

    Args:
        spec: the arguments.
        spawner: the object that asks for the process; it can hand on only capabilities of its own.
        output: the default of `stdout` and `stderr`.
        inherits: whether the process can have its spawner's outputs: only where both run on one node.

    Raises:
        LocalError: an argument is invalid, or the spawner lacks a capability that it hands on.
    """
    given, own = cast("dict[str, Any]", spec), spawner.session
    stdout, stderr = (_output(given.get(name, output), inherits=inherits) for name in ("stdout", "stderr"))
    request = SpawnRequest.new(
        name=given.get("name") or "",
        args=list(given.get("args") or ()),
        env=[{"name": name, "value": value} for name, value in (given.get("env") or {}).items()],
        stdout=stdout,
        stderr=stderr,
        limits=_limits(given.get("limits")),
    )
    for name in given.keys() - _TRANSLATED:
        if given[name] is not None and hasattr(SpawnRequest, name):
            setattr(request, name, capability_of(given[name]))
    stdin = given.get("stdin", "closed")
    if isinstance(stdin, bytes):
        request.stdin, request.stdin_content = SpawnRequest.Input.CONTENT, stdin
    elif stdin == "pipe":
        request.stdin = SpawnRequest.Input.PIPE
    elif stdin != "closed":
        raise LocalError(f"unsupported stdin {stdin!r}; choose 'closed', 'pipe', or give bytes")
    request.isolated = is_isolated(given.get("isolation", "shared"))
    if executor := given.get("executor"):
        held = spawner.executor
        request.session.exec = held if executor == "all" else held.narrowed().executor
    if given.get("view"):
        if not own.view:
            raise LocalError("cannot grant a view of the cluster: this spawner was not granted one")
        request.session.view = own.view
    if cap_store := given.get("cap_store"):
        request.session.cap_store = own.cap_store if cap_store is True else cap_store
        if not request.session.cap_store:
            raise LocalError("cannot grant a capability store: this program was not granted one")
    if capabilities := given.get("capabilities"):
        extras = request.session.init_extra(len(capabilities))
        for extra, (key, held) in zip(extras, capabilities.items(), strict=True):
            extra.name, extra.client = key, as_capability(held)
    if dirs := _volumes(given.get("dirs"), spawner):
        for place, (path, granted) in zip(request.init_dirs(len(dirs)), dirs.items(), strict=True):
            place.path, place.volume = path, granted
    return request


def _output(kind: Any, *, inherits: bool) -> SpawnRequest.Output:
    kinds = [name for name in _OUTPUTS if inherits or name != "inherit"]
    if kind not in kinds:
        raise LocalError(f"unsupported output {kind!r}; choose {' or '.join(map(repr, kinds))}")
    return _OUTPUTS[kind]


def _limits(limits: Limits | Limits_Fields | None) -> Limits_Fields:
    """The limits that differ from the defaults; the node lowers those above the spawner's."""
    if limits is None or not is_dataclass(limits):
        return limits or {}
    return _differing(limits)


@lru_cache(maxsize=64)
def _differing(limits: Limits) -> Limits_Fields:
    default, asked = type(limits)(), {}
    for name in (limit.name for limit in fields(limits)):
        value = getattr(limits, name)
        if value is not None and value != getattr(default, name):
            if not value:
                raise LocalError(
                    f"a limit of 0 on {name} is not supported for a remote process; use a positive value"
                )
            asked[name] = value
    return cast("Limits_Fields", asked)


def _volumes(dirs: Any, spawner: Spawner) -> Mapping[str, Volume]:
    if not dirs:
        return {}
    if not hasattr(dirs, "items"):
        raise LocalError(
            "a directory of this machine cannot be given to a process elsewhere; give a volume of its node: "
            'dirs={"/data": "the volume\'s name"}'
        )
    return {path: spawner.volume(given) if isinstance(given, str) else given for path, given in dirs.items()}


# --- reading ---
def arguments_of(request: SpawnRequest, inherited: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of a request, without its program, limits, directories and relations.

    Args:
        request: the request of a client or a guest.
        inherited: the outputs of the spawner, by their names.

    Raises:
        LocalError: a detached process asks for a pipe, which would have no reader.
    """
    arguments: dict[str, Any] = {
        **session_arguments(request.session),
        **{name: _whole(value) for name in _AS_GIVEN if (value := getattr(request, name))},
        "name": request.name or None,
        "args": list(request.args),
        "env": {variable.name: variable.value for variable in request.env},
        "channel": _CHANNELS.get(request.channel, "auto"),
        "numbered": request.numbered,
    }
    if request.stdin == SpawnRequest.Input.PIPE:
        arguments["stdin"] = "pipe"
    elif request.stdin == SpawnRequest.Input.CONTENT:
        arguments["stdin"] = bytes(request.stdin_content)
    for name, asked in (("stdout", request.stdout), ("stderr", request.stderr)):
        if asked == SpawnRequest.Output.PIPE and request.detached:
            raise LocalError("a detached process cannot pipe its output; capture it instead")
        kind = next((kind for kind, output in _OUTPUTS.items() if output == asked), "null")
        arguments[name] = inherited[name] if kind == "inherit" else kind
    return arguments


def _whole(value: Any) -> Any:
    """A copy of a value that is a view into the message: the view would keep the whole message in memory."""
    return bytes(value) if isinstance(value, memoryview) else value


def session_arguments(session: Session) -> dict[str, Any]:
    """The grants of a session that a spawner has made, as arguments of a spawn."""
    local = session.local
    return {
        "view": session.view or None,
        "executor": session.exec or None,
        "cap_store": session.cap_store or None,
        "capabilities": {extra.name: extra.client for extra in session.extra},
        "local": {"host": local.host, "peer": local.peer, "server": local.server},
    }
