"""A running interpreter for simulations of `SessionOwner`. Its files and its variables are each a counter."""

import asyncio
from types import SimpleNamespace

from wetware.errors import ClosedError, SandboxBusyError
from wetware.process.reasons import Exited, Killed


def saved_state(files=0, variables=0, *, has_memory=False, files_are_newer=False):
    return SimpleNamespace(
        files=files, variables=variables, has_memory=has_memory, files_are_newer=files_are_newer
    )


class FakeFiles:
    def __init__(self, process, saved):
        self.process, self.saved = process, saved or saved_state()

    async def snapshot(self):
        return saved_state(**{**vars(self.saved), "files": self.process.files, "files_are_newer": True})

    def is_saved(self, snapshot):
        return snapshot.files == self.saved.files

    def mark_saved(self, snapshot):
        self.saved = snapshot


class FakeInterpreter:
    """It also stands for its steps, streams and process. A snippet's source is an async function."""

    needs_new_worker = is_busy = is_ready = has_files = has_thread = False
    ended = listener = None
    steps = streams = meter = local = fiber = property(lambda self: self)

    def __init__(self, start, delay):
        start = start or saved_state()
        self.files, self.variables, self.delay = start.files, start.variables, delay
        self.exit = asyncio.get_running_loop().create_future()
        self.reply, self.network = {}, SimpleNamespace(open=0)

    def may_link(self, _source):
        return False

    def check_alive(self):
        if self.ended:
            raise ClosedError("it has ended")

    async def start_up(self):
        if not self.is_ready:
            await self.listener.on_started(self)
            self.is_ready = True

    async def keep_files(self, start):
        self.check_alive()
        self.has_files = True
        return FakeFiles(self, start)

    async def wait_for_files(self):
        await self.delay()

    async def run(self, request, _seconds, _on_output):
        self.is_busy = True
        try:
            await self.start_up()
            if not self.ended:
                await request["source"](self)
        finally:
            self.is_busy = False
        return SimpleNamespace(reason=self.ended or Exited(0))

    async def snapshot(self, *, force=False, is_checkpoint=False):
        await self.start_up()
        self.check_alive()
        self.has_thread &= not force
        if self.has_thread:
            raise SandboxBusyError("a thread runs")
        snapshot = saved_state(self.files, self.variables, has_memory=True)
        await self.delay()
        return snapshot

    async def end(self, reason):
        if not self.ended:
            self.ended = reason
            self.exit.set_result(reason)

    async def close(self):
        await self.end(Killed())
