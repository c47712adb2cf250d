"""Serves `kept.capnp:KeptSandbox`. Any node changes the record; all else is done by the sandbox's holder."""

from __future__ import annotations

import asyncio
import contextlib
import json
import time
from dataclasses import asdict, replace
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol.snippet_request import MAX_FILE_BYTES, MAX_VALUE_BYTES
from wetware.base.steps import Place, in_steps
from wetware.base.uninterrupted import uninterrupted
from wetware.base.values.plain_steps import decoding, encoding
from wetware.capnp import to_dict
from wetware.capnp.rpc.large_calls import build_for, read_for
from wetware.capnp.rpc.membrane import methods
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError, WetwareError
from wetware.kept.client import start_or_withdraw
from wetware.kept.node.awake import AwakeSandbox
from wetware.kept.node.commands import (
    Attachment,
    RelayedCommand,
    SharedCommand,
    check_unread_output,
    describe_command,
)
from wetware.kept.node.ledger import Address, Entry, Record
from wetware.kept.node.ports import connect_to_port
from wetware.kept.node.stranded import READ_OPERATIONS, waking
from wetware.kept.placement import CANNOT_WAKE
from wetware.kept.records import NoSandboxError, SandboxOptions, new_id, timeout_from_wire
from wetware.sandbox.core.losses import Losses, Receipt
from wetware.sandbox.guest_protocol import request_of
from wetware.sandbox.replies import Snippet
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import dropped_note, plain_field, unread_files
from wetware.sandbox.running import end_of_output
from wetware.sandbox.session.place import Then
from wetware.schema import kept_capnp as wire
from wetware.spawn.process_info import exit_reason_fields

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable, Iterator, Sequence

    from wetware.kept.node.access import Access
    from wetware.sandbox.result import Result
    from wetware.sandbox.session.running_interpreter import RunningInterpreter
    from wetware.sandbox.snapshots.saved import Start
    from wetware.schema import sandbox_capnp

__all__ = ["KeptSandboxServer"]

(_RUN_METHOD,) = methods(wire.KeptSandbox, "run")
_MAX_ARGUMENT_BYTES: Final = 4 << 20
_MAX_RESULT_FILE_BYTES: Final = 32 << 20
"""Keeps an outcome within the size of a message."""
_ITEM_OVERHEAD_BYTES: Final = 64
_SINK_SECONDS: Final = 30.0
_NOTHING: Final = memoryview(b"")


class KeptSandboxServer(wire.KeptSandbox_Server):
    """One sandbox of an account, which need not exist. For `known`, see `Sandboxes.open`."""

    def __init__(self, access: Access, sandbox: str, *, known: Receipt) -> None:
        self._keeper = access.keeper()
        if not access.reaches(sandbox):
            raise NoSandboxError.of(sandbox)
        self._access, self._address = access, Address(access.account, sandbox)
        self._known = known

    async def mark_reported(self, receipt: Receipt) -> None:
        """Remove losses from the record, but not those that were added after them."""
        if any(receipt):
            await self._access.keeper().ledger.update(self._address, lambda each: each.acknowledged(receipt))

    @contextlib.asynccontextmanager
    async def _use(self) -> AsyncIterator[AwakeSandbox | wire.KeptSandbox]:
        """Wake the sandbox, and keep it awake during the block; or yield its capability at its holder."""
        with contextlib.ExitStack() as stack:
            async with self._access.keeper().locate(self._address, wake=True, known=self._known) as found:
                assert not isinstance(found, Entry), "it was woken"
                if isinstance(found, AwakeSandbox):
                    found.owner.requests.begin_use()
                    stack.callback(found.owner.requests.end_use)
            try:
                yield found
            except ClosedError:
                if not isinstance(found, AwakeSandbox):
                    raise
                await self._keeper.ledger.get(self._address)  # it may have been deleted
                # The process's own error advises a new sandbox, which would abandon the files.
                raise BrokenError(
                    "the interpreter ended during this request, which may be incomplete: send it again"
                ) from None
        self._access.check()  # the account may have been revoked meanwhile

    @contextlib.asynccontextmanager
    async def _in_order(self) -> AsyncIterator[None]:
        """Keep snippets from overtaking one with many files. Each forwarded call has its own server."""
        with contextlib.closing(Place((self._access.keeper(), self._address))) as place:
            await place.wait()
            yield

    # --- the record
    async def info(self, *, context: object) -> wire.KeptSandbox_InfoResults_Fields:
        info = (await self._access.keeper().ledger.get(self._address)).info()
        return {"info": (replace(info, key="") if self._access.only else info).encode()}

    async def set_timeout(self, *, timeout: float, context: object) -> None:
        seconds = timeout_from_wire(timeout)
        await self._access.keeper(manage=True).ledger.update(
            self._address, lambda each: each.with_timeout(seconds)
        )

    async def resume(self, *, context: object) -> None:
        await self._access.keeper(manage=True).ledger.update(self._address, Record.as_resumed)

    async def kill(self, *, context: object) -> None:
        await uninterrupted(self._access.keeper(manage=True).kill(self._address))

    # --- saving
    async def pause(self, *, force: bool = False, context: object) -> wire.KeptSandbox_PauseResults_Fields:
        keeper = self._access.keeper(manage=True)
        while True:
            async with keeper.locate(self._address, wake=False) as found:
                if isinstance(found, AwakeSandbox):
                    await uninterrupted(found.save(Then.PAUSE, force="it was paused" if force else ""))
                    return {"changed": True}
                if not isinstance(found, Entry):
                    return {"changed": (await found.pause(force=force)).changed}
                if found.record.paused or await keeper.ledger.write(
                    found, found.record.as_paused(), release=True
                ):
                    return {"changed": not found.record.paused}

    async def save(self, *, force: bool = False, context: object) -> None:
        async with self._access.keeper(manage=True).locate(self._address, wake=False) as found:
            if isinstance(found, AwakeSandbox):
                await found.report_loss(
                    Receipt()
                )  # or the caller would believe that its earlier changes are safe
                await uninterrupted(found.save(force="it was saved" if force else ""))
                if found.has_ended:  # only its files were saved
                    record = (await self._keeper.ledger.get(self._address)).record
                    record.without_holder().check_losses(Receipt())
            elif not isinstance(found, Entry):
                await found.save(force=force)
            elif (record := found.record.without_holder()).losses.pending:
                await self._access.keeper().ledger.write(found, record, release=True)
                record.check_losses(Receipt())

    async def fork(
        self, *, key: str, force: bool = False, context: object
    ) -> wire.KeptSandbox_ForkResults_Fields:
        keeper, account = self._access.keeper(manage=True), self._access.account
        address = Address(account, new_id(account, f"fork {self._address.id}", key))
        if (entry := await keeper.ledger.find_or_clear(address)) is not None:
            return {"info": entry.info().encode()}
        # The lock is held to the end, so that a sandbox has only one snapshot in memory at a time.
        async with keeper.locate(self._address, wake=False, fork=True) as found:
            start: Start | None
            if isinstance(found, AwakeSandbox) and force:
                await uninterrupted(found.save(force="it was forked"))
                entry = await keeper.ledger.get(self._address)
                start, record = entry.cid or None, entry.record
            elif isinstance(found, AwakeSandbox):
                start = await uninterrupted(found.snapshot())
                record = replace(await found.check(), snippets=found.life.snippets)
            elif isinstance(found, Entry):
                start, record = found.cid or None, found.record.without_holder()
            else:
                return {"info": (await found.fork(key=key, force=force)).info}
            record = replace(record, created=time.time(), running=False, paused=False)
            record = replace(record, public=await keeper.launcher.may_publish(account, record, key))
            if record.lifetime_ends:
                record = replace(record, lifetime=keeper.ledger.timeouts.lifetime_left(self._address, record))
            with waking() if isinstance(found, Entry) else contextlib.nullcontext():
                return {"info": (await keeper.create(address, record, start)).info().encode()}

    # --- code
    async def run(
        self,
        *,
        source: memoryview,
        stdin: memoryview,
        values: memoryview,
        files: Sequence[wire.File],
        timeout: float,
        output: wire.OutputSink,
        quiet: bool = False,
        env: memoryview = _NOTHING,
        env_source: memoryview = _NOTHING,
        exit_code: bool = False,
        omit_files: bool = False,
        context: object,
    ) -> wire.KeptSandbox_RunResults_Fields:
        code, variables, environment, env_code = _bounded(
            "source and values", (source, values, env, env_source), MAX_VALUE_BYTES
        )
        parts = _bounded(
            "files", (part for each in files for part in (each.name, each.content)), MAX_FILE_BYTES
        )
        (given,) = _bounded("stdin", [stdin], MAX_FILE_BYTES)
        async with self._in_order():
            contents = dict(await read_for(context, zip(parts, parts, strict=True), len(files)))
            await self._keeper.wait_for_memory(self._address)
        step = SandboxOptions.variables_from_client(env) if env else {}
        relay, seconds = _OutputRelay(output), timeout_from_wire(timeout)
        with contextlib.closing(relay):
            async with self._use() as box:
                if not isinstance(box, AwakeSandbox):
                    listed: list[wire.File_Fields] = [{"name": n, "content": c} for n, c in contents.items()]
                    params = wire.KeptSandbox_RunParams.new(
                        source=code,
                        stdin=given,
                        values=variables,
                        timeout=timeout,
                        output=relay if output else None,
                        quiet=quiet,
                        env=environment,
                        env_source=env_code,
                        exit_code=exit_code,
                        omit_files=omit_files,
                    )
                    async with self._in_order():
                        await build_for(context, params, {"files": listed}, len(listed))
                    sent = box._send(*_RUN_METHOD, params._m)  # noqa: SLF001 - `run` would copy in one piece
                    reply = await wire.KeptSandbox_RunResults_Promise(sent)
                    return {"outcome": reply.outcome, "used_env": reply.used_env}
                async with box.turn(self._keeper.gate):
                    try:
                        decoded = await in_steps(
                            decoding(variables or b"{}"), len(variables), None, self._access.account
                        )
                        text = (env_code if environment else code).decode(errors="surrogatepass")
                        request = await request_of(
                            Snippet(text, quiet=quiet, exit_code=exit_code, step_environment=step),
                            stdin=given,
                            values=dict(cast("dict[str, object]", decoded)),
                            files={
                                name.decode(errors="surrogatepass"): each for name, each in contents.items()
                            },
                            account=self._access.account,
                        )
                    except ValueError, TypeError, RecursionError:
                        raise LocalError("invalid request: send UTF-8, and `values` as plain data") from None
                    allowed = box.terms.steps.allowed_seconds(seconds)
                    result = await box.owner.run(request, allowed, follow=partial(_following, box, relay))
                    losses = await box.record_warnings()
            await relay.finish()
        if omit_files:
            result = replaced(result, files={})
        fields = await _outcome_fields(result, losses, self._access.account)
        return {"outcome": fields, "used_env": bool(environment)}

    # --- files and commands
    async def keep_files(
        self, *, start: object, limits: object, context: object
    ) -> sandbox_capnp.Sandbox_KeepFilesResults_Fields:
        raise LocalError("the files of a kept sandbox are already kept: use `save` or `fork`")

    async def timer(self, *, seconds: float, context: object) -> sandbox_capnp.Sandbox_TimerResults_Fields:
        raise LocalError("the node times the steps of a kept sandbox: pass `timeout` to `run` or `start`")

    async def file(
        self,
        *,
        operation: str,
        path: memoryview,
        offset: int,
        content: memoryview,
        target: memoryview,
        context: object,
    ) -> sandbox_capnp.Sandbox_FileResults_Fields:
        request: sandbox_capnp.Sandbox_FileParams_Fields = {
            "operation": operation,
            "path": path,
            "offset": offset,
            "content": content,
            "target": target,
        }
        keeper = self._access.keeper()
        # A leash sees only the requests that go through a process.
        may_read = operation in READ_OPERATIONS and not keeper.launcher.is_leashed(self._access.account)
        for _ in range(3):  # another node may wake it meanwhile, or only try to
            try:
                if not (may_read and await keeper.stranded.is_open(self._address)):
                    return await self._file_of_process(request)
            except WetwareError as error:
                if not may_read or error.error_code != CANNOT_WAKE:
                    raise
            async with keeper.lock_of(self._address):
                reply = await keeper.stranded.read(self._address, self._known, operation, path, offset)
            self._access.check()  # the account may have been revoked meanwhile
            if reply is not None:
                return reply
        return await self._file_of_process(request)

    async def _file_of_process(
        self, request: sandbox_capnp.Sandbox_FileParams_Fields
    ) -> sandbox_capnp.Sandbox_FileResults_Fields:
        async with self._use() as box:
            if isinstance(box, AwakeSandbox):
                await box.report_loss(self._known)  # or the rest of an upload would go to an earlier state
                async with box.owner.running.connect() as connection:
                    reply = await connection.sandbox.file(**request)
                await box.check()
            else:
                reply = await box.file(**request)
        return cast("sandbox_capnp.Sandbox_FileResults_Fields", to_dict(reply))

    async def start(
        self,
        *,
        argv: Iterable[memoryview],
        env: Iterable[memoryview],
        cwd: memoryview,
        merge_stderr: bool,
        timeout: float = 0.0,
        context: object,
    ) -> sandbox_capnp.Sandbox_StartResults_Fields:
        words, variables = (
            list(_bounded("arguments", argv, _MAX_ARGUMENT_BYTES)),
            list(_bounded("env", env, _MAX_ARGUMENT_BYTES)),
        )
        request: sandbox_capnp.Sandbox_StartParams_Fields = {
            "argv": words,
            "env": variables,
            "cwd": cwd,
            "merge_stderr": merge_stderr,
            "timeout": timeout,
        }

        async def start_here(
            box: AwakeSandbox, use: contextlib.AsyncExitStack
        ) -> sandbox_capnp.Sandbox_StartResults_Fields:
            async with use:
                check_unread_output(self._access.state.commands)
                connection = await use.enter_async_context(box.owner.running.connect())
                reply = await connection.sandbox.start(**request)
                if reply.errno:
                    return {"errno": reply.errno, "problem": reply.problem}
                info = describe_command(reply.pid, words, bytes(cwd), variables)
                command = SharedCommand(box, reply.command, info, use.pop_all(), timeout)
            self._access.state.commands.add(command)
            command.add_reader(attachment := Attachment(command, self._access.check))
            await box.record_warnings()
            return {
                "command": attachment,
                "pid": reply.pid,
                "step_output": connection.meter.max_output if timeout else 0,
            }

        await self._keeper.wait_for_memory(self._address)
        async with self._use() as found:
            if isinstance(found, AwakeSandbox):
                await found.report_loss(self._known)
                # E2B's clients send a timeout also for a terminal or a background command.
                await found.owner.command_links.link_before(words, timeout)
                use = contextlib.AsyncExitStack()
                if timeout:  # otherwise it is no step, and may never end
                    await use.enter_async_context(found.core(self._keeper.gate))
                # If it were interrupted, the command could run without being listed.
                return await uninterrupted(start_here(found, use), partial(_kill_unwanted, found))
            reply = await start_or_withdraw(found.start(**request))
            return {
                "command": self._relayed(reply.command),
                "pid": reply.pid,
                "errno": reply.errno,
                "problem": reply.problem,
                "step_output": reply.step_output,
            }

    async def commands(self, *, context: object) -> wire.KeptSandbox_CommandsResults_Fields:
        async with self._access.keeper().locate(self._address, wake=False) as found:
            if isinstance(found, AwakeSandbox):
                return {"commands": json.dumps([each.info for each in found.commands.values()]).encode()}
            return {"commands": b"[]" if isinstance(found, Entry) else (await found.commands()).commands}

    async def attach(self, *, pid: int, context: object) -> wire.KeptSandbox_AttachResults_Fields:
        async with self._access.keeper().locate(self._address, wake=False) as found:
            if isinstance(found, AwakeSandbox):
                command = found.commands.get(pid)
                return {} if command is None else {"command": Attachment(command, self._access.check)}
            return (
                {}
                if isinstance(found, Entry)
                else {"command": self._relayed((await found.attach(pid=pid)).command)}
            )

    async def connect(
        self, *, port: int, request: memoryview, is_visitor: bool, context: object
    ) -> sandbox_capnp.Ports_ConnectResults_Fields:
        return await connect_to_port(self._access, self._address, port, request, is_visitor=is_visitor)

    def _relayed(self, command: sandbox_capnp.Command) -> RelayedCommand | None:
        return RelayedCommand(command, self._access.check) if command else None


class _OutputRelay(wire.OutputSink_Server):
    """Sends a snippet's output to its client, one call at a time. A slow client does not delay the code."""

    def __init__(self, sink: wire.OutputSink) -> None:
        self._sink = sink
        self._unsent = bytearray(), bytearray()
        self._passed = [0, 0]  # the bytes of each stream, in all parts of the snippet
        self._sending: asyncio.Task[None] | None = None

    async def write(self, *, stdout: memoryview, stderr: memoryview, context: object) -> None:
        await self._sink.write(stdout=stdout, stderr=stderr)

    @contextlib.contextmanager
    def following(self, running: RunningInterpreter, earlier: Result | None) -> Iterator[None]:
        """Send the new output of the block's snippet whenever that waits, after that of its earlier parts."""
        steps = running.steps
        passed = [0, 0]
        if earlier is not None and self._sink:
            for number, whole in enumerate((earlier.stdout_bytes, earlier.stderr_bytes)):
                self._unsent[number].extend(whole[self._passed[number] :])
                self._passed[number] = len(whole)
            self._begin_sending()

        def pass_on() -> None:
            for number, stream in enumerate(
                (steps.streams.output, steps.streams.errors) if running.is_ready else ()
            ):
                end = end_of_output(stream, steps.token.encode(), passed[number])
                part = stream[
                    passed[number] : min(end, passed[number] + steps.meter.max_output - sum(self._passed))
                ]
                self._unsent[number].extend(part)
                passed[number] += len(part)
                self._passed[number] += len(part)
            self._begin_sending()

        steps.streams.on_wait = pass_on if self._sink else None
        try:
            yield
        finally:
            steps.streams.on_wait = None

    def _begin_sending(self) -> None:
        if any(self._unsent):
            self._sending = self._sending or asyncio.create_task(self._send())

    async def _send(self) -> None:
        with contextlib.suppress(WetwareError):  # nothing more is sent, and the outcome has the rest
            while any(self._unsent):
                (stdout, stderr), self._unsent = self._unsent, (bytearray(), bytearray())
                await self._sink.write(stdout=bytes(stdout), stderr=bytes(stderr))
            self._sending = None

    async def finish(self) -> None:
        """Wait for the call in progress, so that the outcome does not overtake it."""
        self._unsent = bytearray(), bytearray()
        if self._sending is not None:
            try:
                await asyncio.wait_for(self._sending, _SINK_SECONDS)
            except TimeoutError:  # or a client could make the node hold any number of results
                raise BrokenError(
                    "the snippet has run, but its client did not take the output in time"
                ) from None

    def close(self) -> None:
        if self._sending is not None:
            self._sending.cancel()


@contextlib.contextmanager
def _following(
    box: AwakeSandbox, relay: _OutputRelay, running: RunningInterpreter, earlier: Result | None
) -> Iterator[None]:
    """Count the CPU time of one part of a snippet, and relay its output."""
    with box.terms.steps.running(), relay.following(running, earlier):
        yield


def _kill_unwanted(box: AwakeSandbox, started: sandbox_capnp.Sandbox_StartResults_Fields) -> None:
    """Kill a command whose client has cancelled its start too late."""

    async def kill() -> None:
        with contextlib.suppress(KeyError, WetwareError):  # it has not started, or has ended
            await box.commands[started["pid"]].kill()

    box.background(kill())


def _bounded(what: str, parts: Iterable[memoryview], allowed: int) -> Iterator[bytes]:
    """Copy data from a request. It is counted first, because a message can list the same bytes many times."""
    size = 0
    for part in parts:
        if (size := size + len(part) + _ITEM_OVERHEAD_BYTES) > allowed:
            raise LimitError(
                f"a request may have {allowed} bytes of {what}: write larger data with `files.write`",
                limit=what,
                used=size,
                allowed=allowed,
            )
        yield bytes(part)


async def _outcome_fields(result: Result, losses: Losses, account: str) -> wire.Outcome_Fields:
    error = result.error and asdict(result.error)
    shown = {
        "value": plain_field(result),
        "repr": result.value_repr,
        "error": error,
        "display": result.display,
    }
    if problem := dropped_note(result):
        shown["dropped"] = problem
    files: list[wire.File_Fields] = []
    left = _MAX_RESULT_FILE_BYTES
    changed = unread_files(result)
    for name, content in changed.items():
        encoded = name.encode(errors="surrogatepass")
        if (size := len(encoded) + len(content) + _ITEM_OVERHEAD_BYTES) <= left:
            files.append({"name": encoded, "content": bytes(content)})
            left -= size
    stderr = result.stderr_bytes
    if omitted := len(changed) - len(files):
        shown["omitted_files"] = [omitted, _MAX_RESULT_FILE_BYTES]
        stderr += (
            f"wetware: the result omits {omitted} of the changed files, because it has room for "
            f"{_MAX_RESULT_FILE_BYTES >> 20} MiB: read them from the sandbox\n"
        ).encode()
    return {
        "stdout": result.stdout_bytes,
        "stderr": stderr,
        "reason": exit_reason_fields(result.reason),
        "shown": await in_steps(encoding(shown), MAX_VALUE_BYTES, None, account),
        "files": files,
        "cpu": result.cpu,
        "memory": result.memory,
        "seconds": result.seconds,
        "losses": losses.encode(),
    }
