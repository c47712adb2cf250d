"""One run: from source or a program to its result.

Rules that hold here:

1. A `str` is Python source, never a path.
2. Time and output are always bounded: `DEADLINE` and `OUTPUT` hold where the caller names no limit.
3. No process of the run is left when the call returns or raises, or is cancelled (test_cancelled).
"""

from __future__ import annotations

import time
from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, Literal, Protocol, TypedDict, Unpack

from wetware.base import snippet_request
from wetware.base.keyword_arguments import check_names
from wetware.base.snippet_request import MAX_FILE_BYTES
from wetware.capnp.client import Client
from wetware.capnp.runtime import Server
from wetware.errors import LimitError, LocalError
from wetware.process.reasons import Exited, Limit
from wetware.sandbox.replies import (
    PROGRAM,
    cut_reply,
    framed,
    limit_of,
    new_token,
    request,
    result_fields,
)
from wetware.sandbox.result import Result
from wetware.sandbox.running import Running
from wetware.sandbox.source_text import reject_file_name
from wetware.sandbox.tracing import traced_run
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.host_objects import as_capability
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

    from wetware.process.reasons import ExitReason
    from wetware.schema.capstore_capnp import CapStore
    from wetware.schema.core_capnp import Volume
    from wetware.services.outbound.grants import HttpGrant, TcpGrant
    from wetware.spawn.usage import Usage
    from wetware.wasm.program import Program
    from wetware.wasm.wasi.setup import Directory

__all__ = ["DEADLINE", "OUTPUT", "RunSpec", "Spawner", "run"]

DEADLINE: Final = 30.0
"""The default time limit in seconds, to which a limit on processor time is added."""
OUTPUT: Final = 8 << 20
"""The default limit on the output of a run: bytes on both standard streams together."""

_FOR_SOURCE: Final = ("values", "files", "packages", "imports")
_TOLD: Final = ("values", "files", "capabilities", "dirs")
"""The arguments that are sent to the interpreter with the source; without them, a shorter request does."""
_PROGRAM_NAME: Final = "python"


class RunSpec(TypedDict, total=False):
    """The inputs, rights and limits of a run, which has no others.

    Attributes:
        stdin: the content of standard input: text, or bytes.
        values: variables of the snippet by name: plain data (`wetware/base/plain_data.py`).
        files: files that the snippet finds in its current directory, by name. They are in its memory; files
            that the snippet makes or changes are in the result.
        capabilities: the objects that the run may call, by name. Functions, objects and classes of Python
            stand in the snippet as variables, and their calls are awaited; each run has a new instance of a
            class. Clients and servers of Cap'n Proto are in the session of the process.
        packages: the packages that the snippet may import besides the standard library: requirements such as
            "jinja2>=3", and directories of wheels as `Path`; with one, no package comes from the index.
        imports: modules that are imported already when the snippet begins, from the standard library or
            `packages`. They are imported once, by the first run or by `Node.prepare`, in a process without
            capabilities.
        limits: the limits on time, memory and output: `Limits`, or a mapping of their names.
        args: the command-line arguments after argument 0.
        name: argument 0.
        env: all environment variables of the process.
        dirs: the directories that the process may use, as for `spawn`.
        http: the hosts to which the process may send HTTP requests.
        tcp: the hosts and ports to which the process may connect.
        executor: whether the process may spawn others.
        cap_store: the capability store that the process may use.
        usage: adds up what the run and all below it use (`Usage`).
        isolation: "process" for an operating-system process of its own.
        on_output: a function that is called with what the run prints, on both standard streams, as it comes:
            text. A run that is stopped, or whose node is lost, has told its output, too.
    """

    stdin: str | bytes
    values: Mapping[str, object] | None
    files: Mapping[str, bytes | str] | None
    capabilities: Mapping[str, object] | None
    packages: Sequence[str | Path]
    imports: Sequence[str]
    limits: Limits | Mapping[str, Any] | None
    args: Sequence[str]
    name: str | None
    env: Mapping[str, str] | None
    dirs: Sequence[Directory] | Mapping[str, Directory | Path | Volume | str] | None
    http: HttpGrant
    tcp: TcpGrant
    executor: bool
    cap_store: bool | CapStore
    usage: Usage | None
    isolation: Literal["shared", "process"]
    on_output: Callable[[str], object] | None


class Spawner(Protocol):
    """A `Node` or a `RemoteNode`."""

    @property
    def spawn(self) -> Any:
        """The method that starts a process."""


async def run(
    node: Spawner,
    source: str | Path | Program | bytes,
    **spec: Unpack[RunSpec],
) -> Result:
    """Run Python source or a program to its end. The arguments and errors are those of `Node.run`."""
    check_names(spec, RunSpec, "run")
    options: dict[str, Any] = {**spec}
    with traced_run(node, options) as traced:
        result = await _run(node, source, options)
        if traced is not None:
            traced.ended(result.reason, ok=result.ok)
    return result


async def _run(node: Spawner, source: str | Path | Program | bytes, options: dict[str, Any]) -> Result:
    began = time.monotonic()
    limits = with_default_limits(options.get("limits"))
    on_output = options.pop("on_output", None)
    if isinstance(source, str):
        reject_file_name(source)
    start = _start_snippet if isinstance(source, str) else _start_program
    running = await start(node, source, limits, on_output, options)  # type: ignore[arg-type]  # as `start`
    reason, info = await running.finish()
    output, errors = running.output, running.errors
    reply: dict[str, Any] = {}
    if running.token:
        found = cut_reply(output, running.token)
        if isinstance(reason, Exited):
            reason = limit_of(found, output, running.token) or reason
        reply = found or {}
        reason = apply_output_limit(reason, output, errors, running.max_output)
    running.tell_rest()
    return Result(
        stdout_bytes=bytes(output),
        stderr_bytes=bytes(errors),
        reason=reason,
        **result_fields(reply),
        cpu=info.cpu if info is not None else 0.0,
        memory=info.memory if info is not None else 0,
        seconds=time.monotonic() - began,
    )


async def _start_program(
    node: Spawner,
    program: Path | Program | bytes,
    limits: Limits,
    on_output: Callable[[str], object] | None,
    options: dict[str, Any],
) -> Running:
    # All of these options are removed: `any` over a generator would stop at the first one that is given.
    if any([options.pop(name, None) for name in _FOR_SOURCE]):  # noqa: C419
        raise LocalError(
            "only Python source takes values, files, packages and imports; a program has arguments, stdin "
            "and dirs"
        )
    options |= {"limits": limits, "stdin": as_bytes(options.get("stdin", b""))}
    process = await _spawn_of(node, on_output)(program, stdout="pipe", stderr="pipe", **options)
    return Running(process, on_output=on_output)


async def _start_snippet(
    node: Spawner,
    source: str,
    limits: Limits,
    on_output: Callable[[str], object] | None,
    options: dict[str, Any],
) -> Running:
    """Start an interpreter, with the snippet and its stdin as its standard input."""
    output, allowed = limits.output or 0, _with_reply(limits)
    # Without this, the space for the reply alone would make a node refuse the run under a policy.
    if (ceiling := getattr(node, "max_output", None)) is not None and ceiling < (allowed.output or 0):
        allowed = replace(allowed, output=ceiling)
    stdin = as_bytes(options.pop("stdin", b""))
    token = new_token()
    if any(map(options.get, _TOLD)):
        content = request({**initial_request(token, options), "source": source})
    else:
        for name in ("values", "files"):
            options.pop(name, None)
        options.setdefault("name", _PROGRAM_NAME)
        content = framed(snippet_request.encode(token, source))
    content += stdin
    options["limits"] = allowed
    program = await program_of(node, options)
    process = await _spawn_of(node, on_output)(
        program, stdin=content, stdout="pipe", stderr="pipe", **options
    )
    return Running(process, token, output, on_output)


def _spawn_of(node: Spawner, on_output: Callable[[str], object] | None) -> Any:
    """The method that starts the process of a run.

    That of a remote node answers with the end of a short run, unless somebody wants the output as it comes.
    """
    return node.spawn if on_output is not None else getattr(node, "spawn_run", node.spawn)


async def program_of(node: Spawner, options: dict[str, Any]) -> bytes | Path:
    """The program that runs snippets with `packages` and `imports`, which are removed from the options."""
    packages, imports = options.pop("packages", ()), options.pop("imports", ())
    if not packages and not imports:
        return PROGRAM
    from wetware.sandbox.packages import program_with

    return await program_with(packages, imports, node=node)


def initial_request(token: str, options: dict[str, Any]) -> dict[str, object]:
    """The first request to an interpreter; the options keep only the arguments of `spawn`."""
    files = {name: as_bytes(content) for name, content in (options.pop("files", None) or {}).items()}
    if (size := sum(map(len, files.values()))) > MAX_FILE_BYTES:
        raise LimitError(
            f"the files come to {size} bytes; a run takes {MAX_FILE_BYTES}, and more through `dirs`",
            limit="files",
            used=size,
            allowed=MAX_FILE_BYTES,
        )
    names, options["capabilities"] = export_capabilities(options.get("capabilities"))
    options.setdefault("name", _PROGRAM_NAME)
    dirs = options.get("dirs") or ()
    return {
        "token": token,
        **snippet_request.usual(),
        "values": options.pop("values", None) or {},
        "files": files,
        "granted": list(dirs) if hasattr(dirs, "items") else [str(each.guest) for each in dirs],
        "capabilities": names,
    }


def apply_output_limit(reason: ExitReason, output: bytearray, errors: bytearray, allowed: int) -> ExitReason:
    """The exit reason: the limit on output if the output exceeds it; the output is cut to the limit then."""
    used = len(output) + len(errors)
    if used <= allowed:
        return reason
    del output[max(0, allowed - len(errors)) :]
    del errors[allowed:]
    return Limit("output", used, allowed)


@lru_cache(64)
def _with_reply(limits: Limits) -> Limits:
    """The limits of a snippet's process, with more output than the snippet's limit: room for the reply."""
    return replace(limits, output=(limits.output or 0) + 2 * MAX_FILE_BYTES)


def with_default_limits(limits: Limits | Mapping[str, Any] | None) -> Limits:
    """The limits, with the defaults for time and output where the caller names none."""
    return _with_end(Limits.of(limits))


@lru_cache(64)
def _with_end(given: Limits) -> Limits:
    return replace(
        given,
        deadline=DEADLINE + (given.cpu or 0) if given.deadline is None else given.deadline,
        output=OUTPUT if given.output is None else given.output,
    )


def as_bytes(stdin: object) -> bytes:
    """The content of a standard input, as bytes. Raises `LocalError` unless it is text or bytes."""
    if isinstance(stdin, str):
        try:
            return stdin.encode()
        except UnicodeEncodeError as error:
            raise LocalError(f"text that cannot be sent: {error}") from None
    if isinstance(stdin, bytes | bytearray | memoryview):
        return bytes(stdin)
    raise LocalError(f"stdin is the content itself, as text or bytes, not {type(stdin).__name__}")


def export_capabilities(given: Mapping[str, object] | None) -> tuple[list[str], dict[str, Client | Server]]:
    """The names of the snippet's variables for host objects, and all objects as capabilities, by name."""
    names: list[str] = []
    capabilities: dict[str, Client | Server] = {}
    for name, what in (given or {}).items():
        capabilities[name] = held = as_capability(what)
        if isinstance(held, HostObject | HostObject_Server):
            if not name.isidentifier():
                raise LocalError(f"{name!r} is no name of a variable, under which the snippet could call it")
            names.append(name)
    return names, capabilities
