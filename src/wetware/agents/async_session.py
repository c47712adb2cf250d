"""An agent's session on a local or remote node. Every adapter is a translation of it.

Invariants:

1. Steps run one at a time, in the order of the calls. Cancelling a call stops its code.
2. An interpreter that has ended is replaced for the next step, with the same tools, setup and files.
3. Each loss of the session's state is reported in exactly one step.
4. A failed step names the calls of tools that it has made, even if its interpreter has ended.
"""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, Self, TypeVar, Unpack, cast

from wetware.agents.answers import describe_failure, encodable, truncate_middle
from wetware.agents.options import (
    SessionSpec,
    describe_sandbox,
    limits_of_single_run,
    with_agent_limits,
)
from wetware.base.uninterrupted import shield, uninterrupted
from wetware.errors import ClosedError, LocalError
from wetware.sandbox.agent_limits import with_agent_defaults
from wetware.sandbox.core.lifecycle import State
from wetware.sandbox.core.losses import Kept, Loss, LossKind
from wetware.sandbox.old_guests import install_ahead_source
from wetware.sandbox.replies import Snippet
from wetware.sandbox.result import replaced
from wetware.sandbox.run import DEFAULT_DEADLINE_SECONDS
from wetware.sandbox.steps import StepInput, with_last_line, with_notice
from wetware.spawn.options import Kind, Options, accepted_by, changed, parse
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.client.remote import RemoteNode
    from wetware.node import Node
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.commands import CommandInput
    from wetware.sandbox.files import Files
    from wetware.sandbox.interpreter import Interpreter
    from wetware.sandbox.result import Result
    from wetware.sandbox.specs import RunSpec

__all__ = ["DEFAULT_IDLE_SECONDS", "AsyncSession", "Step", "StepInput", "installer_source", "run_single_step"]

_T = TypeVar("_T")
_log = logging.getLogger(__name__)

DEFAULT_IDLE_SECONDS: Final = 3600.0


@dataclass(frozen=True, slots=True)
class Step:
    """The outcome of a step.

    Attributes:
        result: The result of its code.
        ended: Why the interpreter ended during this step, if it did.
        notice: Tells the model of a failed setup, or of state lost before or during this step; usually empty.
    """

    result: Result
    ended: ExitReason | None = None
    notice: str = ""

    def result_with_notice(self) -> Result:
        """Return the result, with the notice at the end of its standard error."""
        return with_notice(self.result, self.notice)


class AsyncSession:
    """A persistent interpreter with tools, which is restarted if it ends. Use it with `async with`.

    Args:
        node: The node that runs the code.
        idle, keep: See `Node.interpreter`. Without `keep`, a session ends after an hour without a step.
        **spec: The session's inputs, grants and limits; see `SessionSpec`.
    """

    def __init__(
        self,
        node: Node | RemoteNode,
        *,
        idle: float | str = DEFAULT_IDLE_SECONDS,
        keep: str | None = None,
        **spec: Unpack[SessionSpec],
    ) -> None:
        options = parse(Kind.AGENT, spec, "a session")
        from wetware.agents.tools import Tools  # a `Sandbox` has none

        self._options = with_agent_limits(options, node)
        self._tools = Tools(reported_errors=options.reported_errors, call_in=options.call_in)
        capabilities = {**(options.capabilities or {}), **self._tools.capabilities}
        options = changed(options, step_limits=self._options.step_limits, capabilities=capabilities)
        self._python = node.interpreter_with(options, idle, None, keep, None)
        self._python.modes |= {"inline_figures": True}
        self._python.supervise()
        self._setup: dict[str, dict[str, object]] = {}
        self._setup_restarts = 0  # how often the interpreter had restarted when the setup last ran
        self._turn = asyncio.Lock()
        self._start_lock = asyncio.Lock()  # or `close` would miss an interpreter that is starting
        self._tasks: set[asyncio.Task[object]] = set()
        self._setup_failure = ""
        self._closed = False
        self._kept = Kept.NOTHING if keep is None else Kept.LAST_SAVE  # by the last reported loss

    async def __aenter__(self) -> Self:
        try:
            await self._in_turn(self._interpreter)
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    @property
    def description(self) -> str:
        """Tells a model which tools, packages, directories, hosts and limits its code has."""
        return describe_sandbox(self._options, tools=self._tools.signatures())

    @property
    def is_busy(self) -> bool:
        """Whether a step is running or waiting."""
        return bool(self._tasks)

    @property
    def unreported_loss(self) -> str:
        """Why the session has lost its state since the last step, or empty text."""
        if (python := self._python).life.state is State.AWAKE and python.ended is not None:
            return f"it {python.ended}"
        return next((_cause_of(each) for each in python.losses if not each.is_warning), "")

    def report_loss(self, why: str) -> None:
        """Make the next step say that the state of an earlier session is lost, and why."""
        found = [each for each in self._python.losses if not each.is_warning]
        self._python.life.acknowledge(found)
        self._python.life.report(Loss(LossKind.RESTART, found[-1].kept if found else self._kept, why))

    async def define(self, tools: Mapping[str, object]) -> None:
        """Let the code call these sync or async functions, or tools of a framework."""
        await self.set_up(*self._tools.define(tools))

    async def define_variables(self, variables: Mapping[str, object]) -> None:
        """Define variables, which are converted like the results of tools."""
        await self.set_up(*self._tools.define_variables(variables))

    async def set_up(self, source: str, values: Mapping[str, object] | None = None) -> None:
        """Run a setup snippet now, and after each restart. If it fails, the next step says so."""

        async def work() -> None:
            await self._run_setup(await self._interpreter(), source, values)
            self._setup.setdefault(source, {}).update(values or {})

        await self._in_turn(work)

    async def run(self, source: str, **given: Unpack[StepInput]) -> Step:
        """Run a step. Its tools see the caller's context variables.

        Raises:
            ClosedError: The session is closed.
            WetwareError: An argument is invalid, or no interpreter can be started.
        """
        return await self._in_turn(partial(self._run, lambda python: python.run(source, **given)))

    async def run_command(self, command: str, **given: Unpack[CommandInput]) -> Step:
        """Run a shell command as a step. Raises the errors of `run` and of `Commands.run`."""

        async def step(python: Interpreter) -> Result:
            refusals = b""
            source = installer_source(self._options, command, str(given.get("cwd") or "/"))
            if source and not python.guest.is_versioned:
                restarts, installed = python.life.restarts, await python.run(source)
                if python.life.restarts != restarts:
                    return installed
                refusals = installed.stderr_bytes
            result = await python.commands.run(command, **given)
            return replaced(result, stderr_bytes=refusals + result.stderr_bytes)

        return await self._in_turn(partial(self._run, step))

    async def with_files(self, use: Callable[[Files], Awaitable[_T]]) -> _T:
        """Call `use` with the session's files, after all earlier steps, and return its result."""

        async def work() -> _T:
            return await use((await self._interpreter()).files)

        return await self._in_turn(work)

    async def _in_turn(self, work: Callable[[], Awaitable[_T]]) -> _T:
        """Do `work` after all earlier calls, in a task that is cancelled at most once.

        anyio delivers a cancellation again in every event loop iteration. Waiting for the code to stop in
        the cancelled task would therefore busy-loop. That would starve the interpreter, which is killed if it
        does not respond in time.
        """
        if self._tools.is_calling:
            raise LocalError("a tool cannot run code in the session that waits for it: use a second session")

        async def take_turn() -> _T:
            async with self._turn:
                return await work()

        task = asyncio.create_task(take_turn())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        try:
            return await shield(task)
        finally:
            task.cancel()

    async def _run(self, step: Callable[[Interpreter], Awaitable[Result]]) -> Step:
        python = await self._interpreter()
        before, restarts = python.life.losses.last, python.life.restarts
        result, calls = await self._tools.step(step(python))
        await python.recover()
        ended = None if python.life.restarts == restarts else python.last_exit
        if not result.ok:
            result = with_last_line(result, calls.report())
        is_killed = (
            (ended is not None or not python.alive) and result.exit_code is None and result.error is None
        )
        if is_killed and (granted := ", ".join(self._options.capabilities or ())):  # their log is lost
            result = with_last_line(result, f"note: calls of these may have already run: {granted}\n")
        losses = sorted(
            python.losses, key=lambda each: (not each.is_warning and each.number > before, each.is_warning)
        )
        notices = [_told(each, is_earlier=each.number <= before) for each in losses]
        if self._setup_failure:
            notices.append(f"Tools or variables may be missing, because setup failed: {self._setup_failure}.")
        self._kept = next((each.kept for each in reversed(losses) if not each.is_warning), self._kept)
        self._setup_failure = ""
        python.life.acknowledge(losses)  # only now: a cancelled call reports nothing
        return Step(
            replaced(result, losses=tuple(losses)) if losses else result, ended, encodable(" ".join(notices))
        )

    async def _interpreter(self) -> Interpreter:
        python = self._python
        async with self._start_lock:
            if self._closed:
                raise ClosedError("this session has ended because it was closed; create a new one")
            if python.ended is not None or not python.alive or self._setup_restarts != python.life.restarts:
                await uninterrupted(self._start())  # or an interpreter could be left without its tools
        return python

    async def _start(self) -> None:
        python = self._python
        await (python.__aenter__() if python.life.state is State.NEW else python.recover(wake=True))
        if self._setup_restarts != python.life.restarts:
            self._setup_restarts, self._setup_failure = python.life.restarts, ""
            for source, values in self._setup.items():
                await self._run_setup(python, source, values)

    async def _run_setup(self, python: Interpreter, source: str, values: Mapping[str, object] | None) -> None:
        # A step's deadline may be too short for the start of the interpreter.
        seconds = max(DEFAULT_DEADLINE_SECONDS, limits_of_single_run(self._options).deadline or 0)
        result, _ = await self._tools.step(python.run(source, values=values, timeout=seconds))
        if not result.ok:
            self._setup_failure = truncate_middle(describe_failure(result), 1000)
            _log.warning("the setup of a session failed: %r", self._setup_failure)

    async def wait_until_idle(self) -> None:
        """Wait until no step is running or waiting."""
        while self._tasks:
            await asyncio.wait(self._tasks)

    async def close(self) -> None:
        """End the session. With `keep`, it is saved first."""
        self._closed = True
        await uninterrupted(self._close())

    async def _close(self) -> None:
        async with self._start_lock:
            await self._python.close()
        if not self._tools.is_calling:  # the step may be waiting for that tool
            await self.wait_until_idle()


def _cause_of(loss: Loss) -> str:
    return "its previous interpreter has ended" if loss.kind is LossKind.CRASH else loss.detail or str(loss)


def _told(loss: Loss, *, is_earlier: bool) -> str:
    """Return the sentence for a model, which must know whether its own call is affected."""
    if loss.kind not in (LossKind.RESTART, LossKind.CRASH):
        return str(loss)
    when = "Before this call, the session was" if is_earlier else "The session ended with this call, and is"
    return f"{when} restarted {loss.state}: {_cause_of(loss)}."


def installer_source(options: Options, command: str, cwd: str) -> str:
    """Return the snippet that must precede a command, if any. A saved interpreter's pip may need it."""
    return install_ahead_source(command, cwd) if options.installable and "pip" in command else ""


async def run_single_step(
    node: Node | RemoteNode, source: str, spec: SessionSpec, *, stdin: str, files: Mapping[str, bytes | str]
) -> Step:
    """Run a step in a new interpreter that ends with it."""
    options = parse(Kind.AGENT, spec, "a session")
    if options.installable:  # only a persistent interpreter can add packages
        async with AsyncSession(node, **spec) as session:
            return Step((await session.run(source, stdin=stdin, files=files)).result)
    limits = limits_of_single_run(options, node.max_deadline)
    limits = with_agent_defaults(limits, Limits.of(options.limits).given, node.max_limits)
    options = changed(options, limits=limits, files={**(options.files or {}), **files}, stdin=stdin)
    given = cast("RunSpec", options.only(accepted_by(Kind.RUN)).given)
    return Step(await node.run(Snippet(source, inline_figures=True), **given))
