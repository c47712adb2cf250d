"""Takes the place of a guest that sends single calls to its node, and reads replies only when asked to."""

import asyncio
import contextlib
from unittest.mock import Mock

from waiting import until

from wetware import Node
from wetware.base.values.message_pack import pack_if_plain
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.frames import (
    FIRST_NAMED_ID,
    OBJECT_INTERFACE,
    CallFrame,
    ReplyFrame,
    read_message_or_frame,
)
from wetware.capnp.rpc.core.wire import CALLER
from wetware.capnp.standard.rpc_capnp import Message
from wetware.capnp.wire.framer import Framer
from wetware.capnp.wire.segments import DEFAULT_LIMITS

READING = b"""(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (func (export "_start")
    (i64.store (i32.const 0) (i64.const 0x0000000100000010))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))))"""
"""Waits for its input, and leaves its connection alone."""


class RawGuest:
    """The guest's end of a process's connection."""

    def __init__(self, process):
        self.process = process
        self._encoder = Encoder(64 << 20, lambda: None, lambda: None)
        self._framer = Framer(DEFAULT_LIMITS, read_message_or_frame)
        self._ids, self._replies = {}, {}

    async def connect(self):
        self._encoder.ask_for_frames()
        waker = Mock(call_on_loop=asyncio.get_running_loop().call_soon)
        self.process.channel.writer.write(waker, b"".join(self._encoder.take()))
        await until(lambda: self.process.connection and self.process.connection.rpc_state)
        self.answers = self.process.connection.rpc_state.answers
        self.sender = self.answers.sender

    def send(self, number, name, *arguments, packed=None):
        """Call a granted function, with these arguments or with the bytes `packed`."""
        if name not in self._ids:
            self._encoder.name(self._ids.setdefault(name, FIRST_NAMED_ID + len(self._ids)), name)
        content = pack_if_plain([list(arguments), {}]) if packed is None else packed
        frame = CallFrame("", content, 0, accepts_parts=True)
        self._encoder.call(number, (self._ids[name], ()), OBJECT_INTERFACE, 0, frame, (), 0, CALLER)
        self._flush()

    def cancel(self, number):
        self._encoder.finish(number, release_results=True)
        self._flush()

    def _flush(self):
        self.process.connection._on_guest_data(b"".join(self._encoder.take()))

    def reply(self, number):
        """Read what has arrived, and return a call's `ReplyFrame` or `Return`; None if it has none yet."""
        while content := self.process.channel.reader.read(Mock(), 1 << 20):
            for each in self._framer.feed(content):
                if isinstance(each, ReplyFrame):
                    self._replies[each.number] = each
                elif (message := each.root(Message)).which == "return_":
                    self._replies[message.return_.answer_id] = message.return_
        return self._replies.get(number)


@contextlib.asynccontextmanager
async def raw_guests(*grants, **options):
    """Yield a `RawGuest` for each mapping of capabilities."""
    async with Node() as node:
        guests = []
        for granted in grants:
            process = await node.spawn(
                READING, stdin="pipe", capabilities=granted, isolation="shared", **options
            )
            guests.append(RawGuest(process))
            await guests[-1].connect()
        yield guests
