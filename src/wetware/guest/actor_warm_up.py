"""Starts and stops a few actors against a fake host while the interpreter snapshot is being built.

Without this, each actor would compile the accessors of its messages, and CPython would specialise its
bytecode, in the actor's own copy of the pages.

Invariant: the warm-up leaves nothing that a process can observe. It draws no secret, and marks no program as
an actor (`tests/spawn/test_actor_start.py`).
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.client import hook_of
from wetware.capnp.rpc import runner
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.guest import actor_program, host, loop, session
from wetware.schema.core_capnp import ProcessInit_Server, Session, Terminal_LoginResults, Terminal_Server
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.calls.actor_role import STOP, THIS_ACTOR
from wetware.spawn.calls.exports import Proxy

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["warm_up"]

_ROUNDS: Final = 10
_CALLS: Final = 10
_SECRET: Final = 1


class Subject:
    """The class of the warm-up's actors."""

    def __init__(self) -> None:
        self.last: object = None

    def keep(self, value: object) -> object:
        """Stand for a plain method."""
        self.last = value
        return value

    async def wait(self, value: object) -> object:
        """Stand for an async method."""
        await asyncio.sleep(0)
        return [value]


class _FakeHost(Terminal_Server, ProcessInit_Server):
    """Lets a guest log in, and collects what it offers."""

    METHODS = Terminal_Server.METHODS | ProcessInit_Server.METHODS

    def __init__(self) -> None:
        self.offers: asyncio.Queue[object] = asyncio.Queue()

    async def login(self, **_parameters: object) -> Terminal_LoginResults:
        return Terminal_LoginResults.new(session=Session.new())

    async def process(self, **_parameters: object) -> None:
        pass

    async def provide(self, *, capability: object, **_parameters: object) -> None:
        self.offers.put_nowait(capability)

    async def events(self, **_parameters: object) -> None:
        pass

    async def terminal(self, **_parameters: object) -> None:
        pass

    async def report_tree(self, **_parameters: object) -> None:
        pass


class _FakeChannel:
    """Connects the guest's channel to a `_FakeHost` on the same event loop."""

    def __init__(self, offer: _FakeHost) -> None:
        self._incoming = bytearray()
        vat = Vat(options=Options(keep_alive=0))
        _, self.pipe = vat.pipe(self._receive, lambda: None, offer=offer)
        self.pipe.peer.read_frames()

    def _receive(self, content: bytes | bytearray) -> bool:
        self._incoming += content
        return True

    def write(self, content: bytes) -> int:
        asyncio.get_running_loop().call_soon(self.pipe.feed, bytes(content))
        return len(content)

    def exchange(self, content: bytes, _interest: int, _seconds: float | None) -> tuple[int, bytes]:
        if content:
            self.write(content)
        received = bytes(self._incoming)
        self._incoming.clear()
        return host.READABLE if received else 0, received


@contextlib.contextmanager
def _replaced(owner: object, **fakes: object) -> Iterator[None]:
    """Replace attributes of a module or a class during a block."""
    real = {name: vars(owner).get(name) for name in fakes}
    for name, fake in fakes.items():
        setattr(owner, name, fake)
    try:
        yield
    finally:
        for name, value in real.items():
            if value is None:  # it was inherited
                delattr(owner, name)
            else:
                setattr(owner, name, value)


async def _rehearse() -> None:
    """Play the creator's part of `spawn/actors.py`."""
    fake = _FakeHost()
    channel = _FakeChannel(fake)
    with _replaced(host, write=channel.write, write_wait_and_read=channel.exchange):
        serving = asyncio.create_task(actor_program.serve())
        load = Proxy(await fake.offers.get())
        construct = cast("Proxy", await load([[__name__, Subject.__name__]]))
        await construct.configure(is_typed=True, can_stop=True)
        await construct()
        subject = Proxy(await fake.offers.get())
        for number in range(_CALLS):
            await subject.keep(number)
            await subject.wait({"key": number})
        await HostObject(hook_of(subject)).call(method=STOP, arguments=b"[[],{}]", secret=_SECRET)
        await serving
        THIS_ACTOR.is_ending = False
        THIS_ACTOR.gate = None
        session.forget_host("the warm-up has ended")
        channel.pipe.end("the warm-up has ended")


def warm_up() -> None:
    """Run the warm-up. There is neither a real host nor a clock at build time."""
    with (
        _replaced(host, write_eof=lambda: None, wait=lambda _interest, _seconds: 0),
        _replaced(host.WorkerExchange, open=lambda _exchange: False),
        _replaced(loop.GuestLoop, time=lambda _loop: 0.0),
        _replaced(actor_program, draw_secret=lambda: _SECRET),
    ):
        for _ in range(_ROUNDS):
            with asyncio.Runner(loop_factory=loop.GuestLoop) as rehearsal:
                rehearsal.get_loop().run_until_complete(_rehearse())
    THIS_ACTOR.secret = None
    THIS_ACTOR.is_typed = False
    runner.forget_cached_runner()
