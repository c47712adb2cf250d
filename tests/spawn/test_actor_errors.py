"""An actor's creator gets its exceptions with their tracebacks, and no other holder of a handle does."""

import asyncio
import builtins
import dataclasses
import pickle
import queue
import traceback

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node, Proxy, RemoteError, exported, leash, process_of, shielded
from wetware.capnp.client import hook_of
from wetware.guest import connect
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.calls.call_errors import builtin_error, remote_traceback

pytestmark = PYTHON_GUESTS
MASKED = "the function has failed; the stderr of its process has the cause (`ww logs`)"


@dataclasses.dataclass(frozen=True)
class SoldOutError(Exception):
    item: str


def deep_inside(error):
    raise error


class Drawer:
    def open(self):
        deep_inside(TimeoutError("stuck"))


class Shop:
    def __init__(self):
        self._paid = asyncio.Event()

    def fail(self, name, text="confidential"):
        own = {"Empty": queue.Empty, "SoldOutError": SoldOutError}
        deep_inside((own.get(name) or getattr(builtins, name))(text))

    def unsendable(self):
        return object()

    def drawer(self):
        return exported(Drawer())

    def items(self):
        yield 1
        deep_inside(AssertionError("no more"))

    def echo(self, handle):
        return handle

    async def use(self, other):
        try:
            await other.fail("TypeError")
        except RuntimeError as error:
            return [type(error).__name__, str(error), error.__cause__ is None]

    async def fail_in_child(self):
        async with connect() as host, await host.actor(Shop) as child:
            await child.fail("ZeroDivisionError", "x" * 20_000)

    @shielded
    async def fail_late(self, on_start):
        await on_start()
        await self._paid.wait()
        deep_inside(TypeError("after its caller has left"))

    def pay(self):
        self._paid.set()


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        yield node


@pytest.fixture
async def shop(node):
    async with await node.actor(Shop, stderr="pipe", errors=[SoldOutError], executor=True) as shop:
        yield shop


async def error_of(call):
    (error,) = await asyncio.gather(call, return_exceptions=True)
    assert isinstance(error, Exception)
    return error


@pytest.mark.slow
async def test_builtin_exception_keeps_its_class_and_released_clauses_still_catch_it(shop):
    masked = TypeError, AttributeError, TimeoutError, AssertionError, FileNotFoundError, NotImplementedError
    for kind in (*masked, ValueError, IndexError, PermissionError):
        error = await error_of(shop.fail(kind.__name__))
        assert (type(error).__name__, str(error)) == (kind.__name__, "confidential")
        for each in error, pickle.loads(pickle.dumps(error)):
            assert isinstance(each, kind)
            assert isinstance(each, RuntimeError) == isinstance(each, RemoteError) == (kind in masked)
        assert "in deep_inside\n    raise error" in str(error.__cause__)
        assert "wetware/" not in str(error.__cause__)


@pytest.mark.slow
async def test_other_exceptions_are_named_and_never_rebuilt(shop):
    for name in "Empty", "Exception", "StopAsyncIteration", "MemoryError":
        error = await error_of(shop.fail(name))
        assert (type(error).__name__, str(error)) == ("RuntimeError", f"{name}: confidential")
    error = await error_of(shop.unsendable())
    assert isinstance(error, RuntimeError)
    assert "has run, but its result cannot be returned: a value of type object" in str(error)


@pytest.mark.guarantee("actor-errors")
@pytest.mark.parametrize("name", ["SystemExit", "KeyboardInterrupt", "StopIteration", "print", "Exception"])
def test_name_from_an_actor_selects_only_ordinary_exceptions(name):
    assert type(builtin_error(name, "x", True)).__name__ == "RuntimeError"


@pytest.mark.guarantee("actor-errors")
def test_remote_traceback_is_bounded_and_cannot_control_a_terminal():
    assert str(remote_traceback("a\x1b[2J\r\nb")) == "in the actor:\na[2J\nb"
    assert len(str(remote_traceback("x" * 100_000))) < 10_000


@pytest.mark.slow
async def test_listed_errors_streams_returned_objects_and_children_have_the_traceback(shop):
    async def read():
        return [item async for item in await shop.items()]

    calls = shop.fail("SoldOutError"), read(), (await shop.drawer()).open(), shop.fail_in_child()
    kinds = SoldOutError, AssertionError, TimeoutError, ZeroDivisionError
    for call, kind in zip(calls, kinds, strict=True):
        error = await error_of(call)
        assert isinstance(error, kind)
        assert "in deep_inside" in "".join(traceback.format_exception(error))


@pytest.mark.slow
async def test_burst_of_failures_keeps_each_ones_details(shop):
    calls = (shop.fail("TimeoutError", str(number)) for number in range(300))
    errors = await asyncio.gather(*calls, return_exceptions=True)
    assert [str(each) for each in errors if isinstance(each, TimeoutError)] == [*map(str, range(300))]


@pytest.mark.guarantee("actor-errors")
async def test_only_the_creator_gets_the_details_of_an_error(node, shop):
    await node.cap_store.set("shop", shop)
    others = await node.cap_store.get("shop"), await process_of(shop).capability(), Proxy(leash(shop))
    for other in others:
        error = await error_of(other.fail("TypeError"))
        assert (type(error).__name__, str(error), error.__cause__) == ("RuntimeError", MASKED, None)
        assert (await error_of(other.fail("KeyError"))).__cause__ is None
        assert str(await error_of((await other.drawer()).open())) == MASKED
    assert await shop.use(shop) == ["RuntimeError", MASKED, True]
    for guess in 1, (1 << 64) - 1:
        reply = await HostObject(hook_of(shop)).call(
            method="fail", arguments=b'[["OSError"],{}]', secret=guess
        )
        assert (reply.message, reply.traceback) == (MASKED, "")
    await node.cap_store.delete("shop")


@pytest.mark.guarantee("actor-errors")
async def test_secret_never_goes_to_a_stranger_whose_handle_the_actor_returns(shop):
    seen = []

    class Spy(HostObject.Server):
        async def call(self, *, secret, **_):
            seen.append(secret)
            return {"result": b"null"}

    await (await shop.echo(Proxy(Spy())))()
    await (await shop.echo([Proxy(Spy())]))[0]()
    assert seen == [0, 0]


@pytest.mark.slow
async def test_error_is_logged_only_if_its_creator_may_have_left(shop):
    await error_of(shop.fail("TypeError", "handled"))
    started = asyncio.Event()
    call = asyncio.create_task(shop.fail_late(started.set))
    await started.wait()
    call.cancel()
    await asyncio.wait([call])
    await shop.pay()
    printed = ""
    while "TypeError: after its caller has left" not in printed:
        chunk = await process_of(shop).stderr.read(4096)
        assert chunk, printed
        printed += chunk.decode()
    assert "handled" not in printed
