"""The commands of a kept sandbox. They outlive their clients, and any number of clients can attach to one.

Invariants:

1. The node keeps the last `MAX_BACKLOG_BYTES` of a command's output. Without a reader, it drops older output.
2. A slow reader blocks the command. One that reads nothing for `READER_WAIT_SECONDS` gets an error instead.
3. A command with a timeout is killed at that, or at a step limit, whether or not a client is attached.
"""

from __future__ import annotations

import asyncio
import contextlib
from signal import SIGKILL
from typing import TYPE_CHECKING, Final
from weakref import WeakSet

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kept.records import CommandInfo
from wetware.process.reasons import Limit
from wetware.schema.sandbox_capnp import Command_Server
from wetware.spawn.process_info import exit_reason_fields

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.kept.node.awake import AwakeSandbox
    from wetware.schema import sandbox_capnp as wire

__all__ = ["Attachment", "RelayedCommand", "SharedCommand", "check_unread_output", "describe_command"]

MAX_BACKLOG_BYTES: Final = 256 << 10
"""For each of stdout and stderr."""
READER_WAIT_SECONDS: Final = 10.0
MAX_UNREAD_BYTES: Final = 64 << 20
"""The output that the node keeps for all commands of an account."""
_MAX_LISTED_BYTES: Final = 16 << 10


class SharedCommand:
    """A command that has started. It keeps its sandbox awake, and leaves `use` when it has ended."""

    def __init__(
        self,
        box: AwakeSandbox,
        client: wire.Command,
        info: CommandInfo,
        use: contextlib.AsyncExitStack,
        timeout: float,
    ) -> None:
        self.box: AwakeSandbox | None = box
        self.client, self.info = client, info
        self.pid = info.pid
        self.readers: WeakSet[Attachment] = WeakSet()
        self.writing, self.changed = asyncio.Lock(), asyncio.Condition()
        self.exit_code: int | None = None
        self.has_exited = False  # set before the claim is checked for `exit_code`
        self.failure = ""
        self._streams = bytearray(), bytearray()
        self._dropped = [0, 0]
        self.exceeded: Limit | None = None
        self._max_output = box.terms.steps.limits.output if timeout else None
        if timeout:
            use.enter_context(box.terms.steps.limiting(timeout, self._stop_at))
        box.commands[info.pid] = self
        box.owner.requests.begin_use()
        box.background(self._collect(box, use))

    @property
    def size(self) -> int:
        """The bytes of output that are kept."""
        return sum(map(len, self._streams))

    async def _collect(self, box: AwakeSandbox, use: contextlib.AsyncExitStack) -> None:
        try:
            async with use:
                while await self._collect_next():
                    pass
                code = (await self.client.wait()).exit_code
                self.has_exited = True
            await box.check()
            self.exit_code = code
        except WetwareError as error:
            self.failure = f": {error}"
        finally:
            if box.commands.get(self.pid) is self:  # after a restart, another command may have its pid
                del box.commands[self.pid]
            box.owner.requests.end_use()
            self.box = None
            async with self.changed:
                self.changed.notify_all()

    async def _stop_at(self, limit: Limit) -> None:
        self.exceeded = self.exceeded or limit
        with contextlib.suppress(WetwareError):  # the sandbox has ended
            await self.client.signal(number=int(SIGKILL))

    async def _collect_next(self) -> bool:
        reply = await self.client.read()
        size = sum(self._ends()) + len(reply.stdout) + len(reply.stderr)
        if self._max_output is not None and size > self._max_output:
            await self._stop_at(Limit("output", size, self._max_output))
        async with self.changed:
            self._streams[0].extend(reply.stdout)
            self._streams[1].extend(reply.stderr)
            self.changed.notify_all()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(READER_WAIT_SECONDS):
                    await self.changed.wait_for(lambda: not self.readers or self.size <= MAX_BACKLOG_BYTES)
            self._drop_before([end - MAX_BACKLOG_BYTES for end in self._ends()])
            self.readers = WeakSet(each for each in self.readers if not self._has_missed_output(each))
        return not reply.ended

    def _ends(self) -> list[int]:
        return [dropped + len(stream) for dropped, stream in zip(self._dropped, self._streams, strict=True)]

    def _drop_before(self, positions: Iterable[int]) -> None:
        for number, position in enumerate(positions):
            count = max(position - self._dropped[number], 0)
            del self._streams[number][:count]
            self._dropped[number] += count

    def _has_missed_output(self, reader: Attachment) -> bool:
        return any(at < dropped for at, dropped in zip(reader.positions, self._dropped, strict=True))

    def add_reader(self, reader: Attachment) -> None:
        """Keep the output for a client, from the oldest byte that is still here."""
        reader.positions = self._dropped.copy()
        self.readers.add(reader)

    async def remove_reader(self, reader: Attachment) -> None:
        """Stop waiting for a client that has left."""
        async with self.changed:
            self.readers.discard(reader)
            self._drop_read_output()

    def _drop_read_output(self) -> None:
        self._drop_before(map(min, zip(*(each.positions for each in self.readers), strict=True)))
        self.changed.notify_all()

    async def read(self, reader: Attachment) -> wire.Command_ReadResults_Fields:
        """Wait for a client's next output."""
        async with self.changed:
            await self.changed.wait_for(lambda: self.box is None or reader.positions != self._ends())
            if self._has_missed_output(reader):
                raise BrokenError(
                    f"output of command {self.info.pid} was dropped, because it was not read for "
                    f"{READER_WAIT_SECONDS:g} s: attach again, or redirect the output to a file"
                ).with_code("output-dropped")
            stdout, stderr = (
                bytes(self._streams[n][reader.positions[n] - self._dropped[n] :]) for n in (0, 1)
            )
            reader.positions = self._ends()
            self._drop_read_output()
            return {"stdout": stdout, "stderr": stderr, "ended": self.box is None}

    async def kill(self) -> None:
        """Kill it, and stop waiting for its readers."""
        await self.client.signal(number=int(SIGKILL))
        for reader in list(self.readers):
            await self.remove_reader(reader)


class Attachment(Command_Server):
    """One client's capability for a command. `check` raises once the client's access has ended."""

    def __init__(self, command: SharedCommand, check: Callable[[], object]) -> None:
        self._command, self._check_access = command, check
        self.positions: list[int] = []  # in stdout and stderr; empty until it reads

    async def _check(self) -> None:
        self._check_access()
        if (box := self._command.box) is not None:
            await box.check()

    def released(self) -> None:
        if (box := self._command.box) is not None:
            box.background(self._command.remove_reader(self))

    async def write(
        self, *, content: memoryview, last: bool, context: object
    ) -> wire.Command_WriteResults_Fields:
        async with self._command.writing:
            await self._check()
            if self._command.box is None:
                return {"refused": True}
            return {"refused": (await self._command.client.write(content=content, last=last)).refused}

    async def read(self, *, context: object) -> wire.Command_ReadResults_Fields:
        if not self.positions:
            self._command.add_reader(self)
        output = await self._command.read(self)
        await self._check()
        return output

    async def signal(self, *, number: int, context: object) -> None:
        await uninterrupted(self._signal(number))  # see `start_or_withdraw`

    async def _signal(self, number: int) -> None:
        await self._check()
        await (self._command.kill() if number == SIGKILL else self._command.client.signal(number=number))

    async def wait(self, *, context: object) -> wire.Command_WaitResults_Fields:
        command = self._command
        async with command.changed:
            await command.changed.wait_for(lambda: command.box is None)
        self._check_access()
        if command.exit_code is None:
            raise BrokenError(
                f"command {command.info.pid} has ended with its sandbox's process{command.failure}"
            )
        if (
            command.exceeded is not None and command.exit_code == 128 + SIGKILL
        ):  # else it has ended just before
            return {"exit_code": command.exit_code, "limit": exit_reason_fields(command.exceeded)}
        return {"exit_code": command.exit_code}


class RelayedCommand(Command_Server):
    """A command on another node. Passing on that node's capability would escape `check`."""

    def __init__(self, client: wire.Command, check: Callable[[], object]) -> None:
        self._remote, self._check = client, check

    async def write(
        self, *, content: memoryview, last: bool, context: object
    ) -> wire.Command_WriteResults_Fields:
        self._check()
        return {"refused": (await self._remote.write(content=content, last=last)).refused}

    async def read(self, *, context: object) -> wire.Command_ReadResults_Fields:
        reply = await self._remote.read()
        self._check()
        return {"stdout": reply.stdout, "stderr": reply.stderr, "ended": reply.ended}

    async def signal(self, *, number: int, context: object) -> None:
        self._check()
        await self._remote.signal(number=number)

    async def wait(self, *, context: object) -> wire.Command_WaitResults_Fields:
        reply = await self._remote.wait()
        self._check()
        return {"exit_code": reply.exit_code, "limit": reply.limit}


def check_unread_output(commands: Iterable[SharedCommand]) -> None:
    """Raise `LimitError` if an account's commands have too much output that waits for a client."""
    if (size := sum(each.size + _MAX_LISTED_BYTES for each in commands)) > MAX_UNREAD_BYTES:
        raise LimitError(
            "this account has too many commands with unread output: read it, or release those commands",
            limit="unread output",
            used=size,
            allowed=MAX_UNREAD_BYTES,
        )


def describe_command(pid: int, argv: Iterable[bytes], cwd: bytes, env: Iterable[bytes]) -> CommandInfo:
    """Return the entry of a command in listings."""

    def texts(given: Iterable[bytes]) -> list[str]:
        return b"\0".join(given)[:_MAX_LISTED_BYTES].decode(errors="replace").split("\0")

    variables = dict(each.partition("=")[::2] for each in texts(env) if each)
    return CommandInfo(pid, texts(argv), texts([cwd])[0], variables)
