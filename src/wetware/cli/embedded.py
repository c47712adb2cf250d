"""Runs one program on an in-process node, which is closed when the command exits.

Invariants:

1. The first signal kills the guest and shuts down cleanly. A second signal, or a shutdown that takes too long
   (see `interrupts.py`), ends this process immediately.
2. A signal that arrives before the guest exists cancels loading, and no program runs.
3. Guest output to a terminal is filtered by `terminal.py`, unless the user asked for raw output.
4. Success means that all output was written. If any was lost (on a full disk), the exit code is not 0.
"""

from __future__ import annotations

import asyncio
import logging
import shlex
import sys
import time
from typing import TYPE_CHECKING, Literal, cast

from wetware.admin.command_error import CommandError
from wetware.base.limit_table import LIMITS
from wetware.base.records import field, record
from wetware.cli.exit_codes import ExitCode
from wetware.cli.interrupts import SIGNALS, Interrupts, interruptible
from wetware.cli.loading import INSPECT_HINT, SERVE_EXAMPLE, translate_load_errors
from wetware.cli.results import Block, Text
from wetware.errors import LimitError, NotRunnableError
from wetware.process.reasons import Exited, Limit, Trapped, with_backtrace
from wetware.wasm.common.abi import FILETYPE_CHARACTER_DEVICE
from wetware.wasm.streams.inputs import CLOSED_INPUT

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

    from wetware import Node, Process, Program
    from wetware.cli.options import Grant, IsolationArguments
    from wetware.host.web_applications import RunningSite
    from wetware.process.reasons import ExitReason
    from wetware.services.http.capability import Http
    from wetware.services.tcp.capability import Tcp
    from wetware.serving.settings import Serve
    from wetware.wasm.streams.shared_output import SharedOutput

__all__ = ["RunRequest", "RunResult", "run_embedded", "unrunnable_program_hint"]

_SOURCE_SUFFIXES = frozenset({".c", ".cc", ".cpp", ".cxx", ".go", ".rs", ".zig"})
_PROJECT_FILES = ("go.mod", "Cargo.toml")
_PYTHON_SUFFIXES = frozenset({".py", ".pyz"})


@record(frozen=True, slots=True)
class RunRequest:
    """The program to run, with its arguments, grants and limits.

    Attributes:
        program: the program's path or bytes.
        name: the guest's name (`argv[0]`).
        arguments: the guest's arguments after its name.
        environment: the guest's complete environment.
        grants: the directories to mount.
        limits: keyword arguments for `wetware.Limits`; omitted limits have their defaults.
        stdin: whether the guest reads this process's stdin.
        isolation: the spawn arguments that set the isolation.
        raw_output: whether the guest's output reaches a terminal unfiltered.
        executor: whether to grant an executor; "all" grants access to every process of the node.
        cap_store: whether to grant the node's capability store.
        trace: called with one line for each RPC message of the guest.
        http: the HTTP requests that the guest may send.
        tcp: the connections that the guest may open.
        capabilities: the objects that the guest may call, by name.
        serve: the address and settings if the program is a web application, else None.
        compile_time: the compile timeout in seconds; None for the node's default.
        fetch: whether to download the packages listed in a Python file's script block.
        packages: further requirements of that file.
        invoke: the exported function to call with `arguments`; None to run a command.
    """

    program: Path | bytes
    name: str
    arguments: Sequence[str] = ()
    environment: dict[str, str] = field(default_factory=dict)
    grants: Sequence[Grant] = ()
    limits: dict[str, int | float] = field(default_factory=dict)
    stdin: bool = False
    isolation: IsolationArguments = field(default_factory=lambda: cast("IsolationArguments", {}))
    raw_output: bool = False
    executor: bool | Literal["all"] = False
    cap_store: bool = False
    trace: Callable[[str], None] | None = None
    http: Http | None = None
    tcp: Tcp | None = None
    capabilities: Mapping[str, object] = field(default_factory=dict)
    serve: Serve | None = None
    compile_time: float | None = None
    fetch: bool = True
    packages: Sequence[str] = ()
    invoke: str | None = None


@record(frozen=True, slots=True)
class RunResult:
    """How the program's process exited.

    Attributes:
        name: the program's name.
        exit_code: the exit code of `ww`.
        reason: the exit reason as text.
        summary: a JSON-serializable summary of the run.
        quiet: whether the exit code is enough (the guest exited by itself, with a code of at most 255).
        hint: a grant or a higher limit that the program may have lacked; empty if none is known.
    """

    name: str
    exit_code: int
    reason: str
    summary: dict[str, object]
    quiet: bool
    hint: str = ""
    output_stream: Literal["stdout", "stderr"] = "stderr"

    def output_blocks(self) -> Sequence[Block]:
        """Return the exit reason, unless `quiet` is set, and the hint."""
        said = [] if self.quiet else [Text(f"ww: {self.name}: {self.reason}")]
        return [*said, Text(f"hint: {self.hint}")] if self.hint else said

    def to_json(self) -> dict[str, object]:
        """Return the summary; its keys are listed in docs/reference/run.md."""
        return self.summary


class _OutputStreams:
    """Tracks the output streams of this command that guests write to."""

    def __init__(self, *, raw: bool) -> None:
        self._raw = raw
        self._streams: dict[int, SharedOutput] = {}
        # The command reports lost output itself, with a message and its exit code.
        logging.getLogger("wetware.wasm.streams.shared_output").setLevel(logging.ERROR)

    def escape_filter(self, stream: SharedOutput) -> Callable[[bytes], bytes] | None:
        """Return an escape filter for one process's output, or None if the stream is not a terminal."""
        self._streams[id(stream)] = stream
        if self._raw or stream.filetype != FILETYPE_CHARACTER_DEVICE:
            return None
        from wetware.base.escape_filter import EscapeFilter

        return EscapeFilter(sys.stdout.encoding).feed

    async def drain(self) -> None:
        """Wait until all buffered output has been written."""
        for stream in self._streams.values():
            await stream.drain()

    @property
    def failure(self) -> OSError | None:
        """The error that caused output to be lost, or None if all output was written."""
        return next((stream.failed for stream in self._streams.values() if stream.failed), None)


async def run_embedded(
    request: RunRequest,
    *,
    on_slow: Callable[[Callable[[], float | None]], object],
    on_loaded: Callable[[], object],
) -> RunResult:
    """Start a node, run the program until it exits, and close the node.

    Args:
        request: the program, with its arguments, grants and limits.
        on_slow: called if loading takes longer than half a second. It receives a function that returns the
            estimated progress from 0 to 1, or None if that is unknown.
        on_loaded: called just before the program starts.

    Raises:
        CommandError: the program cannot be run (126, 127), or a signal arrived before it started.
        WetwareError: the node failed.
    """
    return await interruptible(lambda interrupts: _load_and_run(request, interrupts, on_slow, on_loaded))


def _runs_single_module(request: RunRequest) -> bool:
    """Return whether the node will run only one plain WebAssembly module (not a component)."""
    if request.executor or request.serve is not None:
        return False
    from wetware.wasm.binary.module import ModuleKind, kind_of

    if isinstance(request.program, bytes):
        return kind_of(request.program) is ModuleKind.CORE
    try:
        with request.program.open("rb") as file:
            return kind_of(file.read(8)) is ModuleKind.CORE
    except OSError:  # loading the file reports the error
        return False


async def _load_and_run(
    request: RunRequest,
    interrupts: Interrupts,
    on_slow: Callable[[Callable[[], float | None]], object],
    on_loaded: Callable[[], object],
) -> RunResult:
    from wetware import Node
    from wetware.spawn.options import Options
    from wetware.wasm.compiling.turns import load_for_isolation

    outputs = _OutputStreams(raw=request.raw_output)
    async with Node(
        clean=outputs.escape_filter, load_seconds=request.compile_time, command=_runs_single_module(request)
    ) as node:
        started = time.perf_counter()
        with translate_load_errors(request.name, lambda: unrunnable_program_hint(request)):
            loading = node.load(request.program, on_slow=lambda: on_slow(lambda: node.compile_progress))
            isolated = Options(**request.isolation).is_isolated
            try:
                program = await (load_for_isolation(loading) if isolated else loading)
            except NotRunnableError as error:
                if request.invoke is not None:
                    from wetware.cli.invocation import refuse_core_module

                    refuse_core_module(request.name, error)
                raise
        loaded = time.perf_counter()
        on_loaded()
        call = None
        if request.invoke is not None or (program.functions is not None and program.functions.exports):
            from wetware.cli import invocation

            call = invocation.parse_invocation(program, request.invoke, request.arguments)
        process = await _spawn(node, program, request)
        interrupts.on_first = process.kill
        if process.isolated:
            interrupts.stop_on_ctrl_z(process.executor.workers.stopped)
        if process.site is not None:
            _announce_site(process.site, interrupts)
        returned = None if call is None else await invocation.invoke(process, *call)
        reason = await process.monitor()
        ended = time.perf_counter()
        info = process.info()
        if interrupts.received is None:
            interrupts.on_first = interrupts.cancel
            await outputs.drain()
    if returned:
        invocation.print_result(returned)
    status = int(SIGNALS[interrupts.received]) if interrupts.received else reason.exit_status
    words = str(reason)
    usual = reason.wait_code == reason.exit_status
    failure = outputs.failure
    lost = "" if failure is None else f"its output cannot be written: {failure.strerror}"
    if lost and not status:
        status = int(ExitCode.FAILED)
    return RunResult(
        name=request.name,
        exit_code=status,
        reason=lost if usual and lost else with_backtrace(reason),
        summary={
            "program": request.name,
            "cid": str(program.cid),
            "pid": process.pid,
            "exit_code": status,
            "code": reason.wait_code,
            "reason": {**reason.to_dict(), "text": words},
            "seconds": {"load": loaded - started, "run": ended - loaded, "cpu": info.cpu},
            "bytes": {"memory": info.memory, "output": info.output},
            "lost": lost or None,
        },
        # a reader that closes the pipe, as `head` does, needs no message about it
        quiet=interrupts.received is not None
        or (usual and (not lost or isinstance(failure, BrokenPipeError))),
        hint=_missing_grant_hint(request, process, program, reason)
        or _missing_address_hint(request, program, reason)
        or _default_limit_hint(request, reason)
        or _missing_input_hint(request),
    )


def _announce_site(site: RunningSite, interrupts: Interrupts) -> None:
    """Print a web application's address once it is ready, and make the first signal stop it gracefully."""
    from wetware.cli.render import note
    from wetware.serving.settings import DRAIN_GRACE_SECONDS

    async def announce() -> None:
        if await site.ready():
            note(f"serving at {site.address}")

    def drain() -> None:
        announcing.cancel()
        draining.append(asyncio.ensure_future(site.drain()))

    announcing = asyncio.ensure_future(announce())
    draining: list[asyncio.Future[None]] = []
    interrupts.on_first = drain
    interrupts.exit_timeout += DRAIN_GRACE_SECONDS


def _missing_grant_hint(request: RunRequest, process: Process, program: Program, reason: ExitReason) -> str:
    """Return a hint to use `--grant executor` if the program asked for its RPC session and failed.

    Python programs get no hint, because their interpreter explains a missing grant itself.
    """
    failed = isinstance(reason, Trapped) or (isinstance(reason, Exited) and reason.code != 0)
    asked = process.connection is not None and process.connection.asked
    if not (failed and asked) or request.executor or program.explains:
        return ""
    return "the program requested its session, which has no executor: add --grant executor"


def _missing_address_hint(request: RunRequest, program: Program, reason: ExitReason) -> str:
    """Return a hint to use `--serve` if a wasi:http component has trapped as a command, as wstd's do."""
    if request.serve is not None or not program.serves_once or not isinstance(reason, Trapped):
        return ""
    return f"this component handles HTTP requests; to serve it, use ww run {SERVE_EXAMPLE}"


def _default_limit_hint(request: RunRequest, reason: ExitReason) -> str:
    """Return a hint that names the option of a limit that the program reached, unless the user has set it."""
    if not isinstance(reason, Limit) or reason.which not in LIMITS or reason.which in request.limits:
        return ""
    limit = LIMITS[reason.which]
    return "" if limit.default is None else f"this limit is a default: raise it with {limit.flag}"


def _missing_input_hint(request: RunRequest) -> str:
    """Return a hint to use `--stdin` if the program has read its empty input in place of ours."""
    if request.stdin or not CLOSED_INPUT.was_read:
        return ""
    from wetware.cli.local_input import unused_input_hint

    return unused_input_hint(was_wanted=True)


def unrunnable_program_hint(request: RunRequest) -> str:
    """Return a hint on how to fix a program that cannot run, or "" if the error message already has one."""
    program = request.program
    if not isinstance(program, bytes):
        if program.name == "spin.toml":
            from wetware.wasm.compiling.runnable import SPIN_ADVICE

            return f"wetware does not read Spin's manifests; {SPIN_ADVICE}"
        if program.suffix in _SOURCE_SUFFIXES or any((program / file).is_file() for file in _PROJECT_FILES):
            return f"build it first: ww build {shlex.quote(str(program))}"
        if program.is_dir() and not (program / "__main__.py").exists():
            return "use ww new to create a runnable project"
        if program.is_dir() or program.suffix in _PYTHON_SUFFIXES:
            return ""  # the error message includes the remedy
    return INSPECT_HINT


async def _spawn(node: Node, program: Program, request: RunRequest) -> Process:
    from wetware import Dir, Limits

    try:
        return await node.spawn(
            program,
            args=list(request.arguments) if request.invoke is None else [],
            name=request.name,
            env=request.environment,
            dirs=[Dir(grant.host, grant.guest, writable=grant.writable) for grant in request.grants],
            limits=Limits(**request.limits),  # type: ignore[arg-type]  # click has checked the types
            stdin="inherit" if request.stdin else "closed",
            executor=request.executor,
            cap_store=request.cap_store,
            trace=request.trace,
            http=request.http,
            tcp=request.tcp,
            capabilities=request.capabilities,
            serve=request.serve,
            **request.isolation,
        )
    except LimitError as problem:
        raise CommandError(f"{request.name}: {problem}", exit_code=ExitCode.LIMIT) from None
