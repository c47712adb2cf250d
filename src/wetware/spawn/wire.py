"""Converts the options of a spawn to and from a `SpawnRequest`. Clients and guests write it; nodes read it.

Invariant: a request grants nothing by itself. `host/executor_capability.py` and `host/guest_sessions.py`
decide what the process gets.
"""

from __future__ import annotations

import sys
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol, cast

from wetware.base.limit_table import LimitFields, non_default, parse_limits
from wetware.capnp.client import Client
from wetware.capnp.hooks import Hook
from wetware.capnp.members import non_null_fields
from wetware.capnp.runtime import Server
from wetware.errors import LocalError
from wetware.schema.core_capnp import SpawnRequest
from wetware.spawn.calls.host_objects import as_capability
from wetware.spawn.lineage import current_lineage
from wetware.spawn.options import Options, capability_of, changed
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
    "decode_isolation",
    "decode_options",
    "new_spawn_request",
    "offered_capability",
    "session_options",
]

PROTOCOL_REVISION: Final = 6
"""The protocol revision offered to clients and guests (`core.capnp:Session.local`)."""
MAX_REUSE_LABEL_LENGTH: Final = 256

_OUTPUT_MODES_TO_WIRE: Final = {
    "null": SpawnRequest.Output.NULL,
    "capture": SpawnRequest.Output.CAPTURE,
    "pipe": SpawnRequest.Output.PIPE,
    "inherit": SpawnRequest.Output.INHERIT,
}
_OUTPUT_MODES_FROM_WIRE: Final = {output: name for name, output in _OUTPUT_MODES_TO_WIRE.items()}
_CHANNELS_FROM_WIRE: Final[Mapping[SpawnRequest.Channel, Literal["auto", "listener", "stream", "none"]]] = {
    SpawnRequest.Channel.AUTOMATIC: "auto",
    SpawnRequest.Channel.STREAM: "stream",
    SpawnRequest.Channel.LISTENER: "listener",
    SpawnRequest.Channel.NONE: "none",
}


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
    options: Options, spawner: Spawner, *, output: str, inherits: bool
) -> SpawnRequest_Builder:
    """Build the `SpawnRequest` for a new process. The caller still has to set the program.

    Args:
        options: The options of the spawn.
        spawner: The requester, which can grant only capabilities that it holds.
        output: The default for `stdout` and `stderr`. The node is asked to retain the end of each stream,
            unless `options` set it to "null".
        inherits: Whether the node can pass on the spawner's output. If not, an inherited stream becomes a
            pipe, and the caller must copy it (`output_copy.py`).

    Raises:
        LocalError: An argument is invalid, or the spawner lacks a capability that it tries to grant.
    """
    own, stdout, stderr = spawner.session, options.stdout, options.stderr
    request = SpawnRequest.new(
        stdout=_output_mode_to_wire(stdout or output, inherits=inherits),
        stderr=_output_mode_to_wire(stderr or output, inherits=inherits),
        retain_stdout=stdout != "null",
        retain_stderr=stderr != "null",
        isolated=options.isolation != "shared",
    )
    # Empty fields stay null, which reads the same and takes no time to write or read.
    if not inherits and "inherit" in (stdout, stderr):
        if options.detached:
            raise LocalError(
                "a detached process cannot inherit this program's output: read it with `ww logs`"
            )
        request.log_pipes = True
        # A pipe that the caller has asked for keeps only its unread bytes.
        request.retain_stdout = stdout not in ("null", "pipe")
        request.retain_stderr = stderr not in ("null", "pipe")
    if options.name:
        request.name = options.name
    if options.isolation is None:  # the node knows its default
        request.may_share = True
    elif options.isolation == "shared":
        request.shared = True
    if label := options.reuse_label:
        request.reuse_label = label
    if options.args:
        request.args = list(options.args)
    if options.env:
        request.env = [{"name": name, "value": value} for name, value in options.env.items()]
    if options.limits is not None and (fields := _limits_to_wire(options.limits)):
        request.limits = fields
    if options.parent is not None:
        request.parent = capability_of(options.parent)
    if options.link:
        request.link = True
    if options.detached:
        request.detached = True
    if options.numbered:
        request.numbered = True
    if (lineage := current_lineage()) is not None:
        request.lineage = lineage.fields()
    stdin = "closed" if options.stdin is None else options.stdin
    if isinstance(stdin, bytes):
        request.stdin, request.stdin_content = SpawnRequest.Input.CONTENT, stdin
    elif stdin == "pipe":
        request.stdin = SpawnRequest.Input.PIPE
    elif stdin != "closed":
        raise LocalError(f"unsupported stdin {stdin!r}; choose 'closed', 'pipe', or give bytes")
    if executor := options.executor:
        held = spawner.executor
        request.session.exec = (
            held if executor == "all" else held.narrowed(cluster=executor == "cluster").executor
        )
    if options.view or executor == "cluster":
        if not own.view:
            raise LocalError("cannot grant the cluster view: the spawning program does not have it")
        request.session.view = own.view
    if cap_store := options.cap_store:
        request.session.cap_store = own.cap_store if cap_store is True else capability_of(cap_store)
        if not request.session.cap_store:
            raise LocalError("cannot grant a capability store: this program was not granted one")
    if capabilities := options.capabilities:
        extras = request.session.init_extra(len(capabilities))
        for extra, (key, each) in zip(extras, capabilities.items(), strict=True):
            extra.name, extra.client = key, as_capability(each)
    if dirs := _resolve_volumes(options.dirs, spawner):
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
def decode_options(request: SpawnRequest, inherited: tuple[object, object]) -> Options:
    """Decode a request's options, except its limits, lists, parent and link.

    Args:
        request: The request from a client or a guest.
        inherited: The spawner's stdout and stderr.

    Raises:
        LocalError: A detached process requests a pipe, which would have no reader, or a label is too long.
    """
    given, detached = non_null_fields(request), request.detached
    stdin: str | bytes = "pipe" if request.stdin == SpawnRequest.Input.PIPE else "closed"
    if request.stdin == SpawnRequest.Input.CONTENT:
        stdin = bytes(request.stdin_content)
    stdout, stderr = (_OUTPUT_MODES_FROM_WIRE.get(each, "null") for each in (request.stdout, request.stderr))
    if detached and "pipe" in (stdout, stderr):
        raise LocalError("a detached process cannot pipe its output; capture it instead")
    return changed(
        decode_isolation(request, session_options(request.session) if "session" in given else Options()),
        name=(request.name or None) if "name" in given else None,
        channel=_CHANNELS_FROM_WIRE.get(request.channel, "auto"),
        numbered=request.numbered,
        detached=detached,
        stdin=stdin,
        stdout=inherited[0] if stdout == "inherit" else stdout,
        stderr=inherited[1] if stderr == "inherit" else stderr,
    )


def decode_isolation(request: SpawnRequest, options: Options) -> Options:
    """Add the mode and the label of a request to `options`. Raises `LocalError` if the label is too long."""
    if label := request.reuse_label if "reuse_label" in non_null_fields(request) else "":
        if len(label) > MAX_REUSE_LABEL_LENGTH:
            raise LocalError(f"the label has {len(label)} characters: use at most {MAX_REUSE_LABEL_LENGTH}")
        return changed(options, isolation=None if request.may_share else "account", isolation_label=label)
    if request.isolated:
        return options if request.may_share else changed(options, isolation="process")
    return changed(options, isolation="shared") if request.shared else options


def session_options(session: Session) -> Options:
    """Return the options for the capabilities in a spawner's `Session`, except its `extra`."""
    return Options(
        view=session.view or None, executor=session.exec or None, cap_store=session.cap_store or False
    )
