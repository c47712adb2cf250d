"""`Large` sends a value beyond the limit of a call, within the limits of its receiver."""

import asyncio
import hashlib
import tracemalloc
from dataclasses import dataclass
from decimal import Decimal

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from plain_calls import proxy_of

from wetware import Large, Proxy, exported, leash, shielded
from wetware.capnp.client import Client, hook_of
from wetware.capnp.wire.message_reader import Sender
from wetware.errors import ClosedError, LimitError, RemoteError, WetwareError
from wetware.spawn.calls.handles import Arrival, Conventions
from wetware.spawn.calls.object_server import exported_generator

np = pytest.importorskip("numpy")

MIB = 1 << 20
CONTENT = hashlib.shake_128().digest(999_983) * 5


class Store:
    async def put(self, value: Large):
        self.value = await value.read()

    def get(self):
        return Large(self.value)

    def size(self, value):
        return len(value)

    async def forward(self, other, value):
        await other.put(value)

    @shielded(False)
    async def fits(self, value):
        try:
            await value.read()
        except Exception as error:  # noqa: BLE001 - the test compares it
            return f"{type(error).__name__}: {error}"
        return "yes"


def forged(details, chunks, sender=None):
    stream = exported_generator((each for each in chunks), None)
    return Arrival(Client(hook_of(stream)), "large", details, Conventions(sender=sender)).build()


@pytest.mark.parametrize(
    "value", [CONTENT, b"", "é\ud800" * MIB, {"due": Decimal("4.90"), "rows": [(1, CONTENT)]}], ids=type
)
async def test_value_arrives_as_an_argument_and_as_a_result(value):
    store = Proxy(exported(Store()))
    await store.put(Large(value))
    assert await (await store.get()).read() == value


@pytest.mark.parametrize("dtype", ["?", ">i4", "f8", "M8[s]", "U2"])
async def test_array_keeps_its_type_and_is_writable(dtype):
    array = np.arange(600 if dtype == "U2" else MIB).astype("u1").astype(dtype).reshape(-1, 4).T
    await Proxy(exported(store := Store())).put(Large(array))
    assert (store.value.dtype, store.value.flags.writeable) == (array.dtype, True)
    assert np.array_equal(store.value, array)


@pytest.mark.parametrize(
    ("value", "typed"),
    [(CONTENT, False), (np.zeros(MIB), True), (np.zeros(MIB), False)],
    ids=["bytes", "typed", "untyped"],
)
async def test_error_of_an_oversized_call_names_the_wrapper(value, typed):
    with pytest.raises((ValueError, WetwareError), match=r"wetware\.Large"):
        await proxy_of(exported(Store()), typed=typed).size(value)


async def test_host_function_takes_a_large_value_only_if_its_hint_says_so():
    with pytest.raises(TypeError, match="handle"):
        await Proxy(exported(Store())).size(Large(CONTENT))


async def test_received_value_is_read_once():
    large = forged([1, "bytes"], [b"x"])
    assert await large.read() == b"x"
    with pytest.raises(ClosedError, match="read before"):
        await large.read()


async def test_large_value_is_bounded_and_charged_to_its_sender():
    sender = Sender(1000)
    charged = []

    def chunks():
        while True:
            charged.append(sender.decoded_bytes)
            yield bytes(MIB)

    with pytest.raises(LimitError, match="max_bytes"):
        await forged([257 * MIB, "bytes"], chunks()).read()
    sender.memory_limit = 3 * MIB
    with pytest.raises(LimitError, match="memory limit of its sender"):
        await forged([4 * MIB, "bytes"], chunks(), sender).read(max_bytes=8 * MIB)
    assert charged == []
    await forged([3 * MIB, "bytes"], chunks(), sender).read()
    assert [*charged, sender.decoded_bytes] == [0, MIB, 2 * MIB, 0]
    lists = b"[" + b"[]," * 100_000 + b"0]"
    with pytest.raises(LimitError):
        await forged([len(lists), "value"], [lists], sender).read()


@pytest.mark.parametrize(
    ("details", "chunks"),
    [
        ([2, "bytes"], []),
        ([2, "bytes"], [b"x", b"y"]),
        ([2, "bytes"], [b"xyz"]),
        ([2, "bytes"], ["xy"]),
        ([1, "text"], [b"\xff"]),
        ([1, "value"], [b"["]),
        ([8, "array", "|O", 1], [bytes(8)]),
        ([8, "array", "<f8", 2], [bytes(8)]),
        ([8, "array", "<f8", -1], [bytes(8)]),
        ([8, "array"], [bytes(8)]),
    ],
)
async def test_forged_value_is_refused(details, chunks):
    with pytest.raises(RemoteError):
        await forged(details, chunks).read()


async def test_leash_counts_one_call_and_its_revocation_stops_a_transfer():
    store = Store()
    store.value = CONTENT
    leashed = leash(store, max_calls=2)
    await Proxy(leashed).put(Large(CONTENT))
    large = await Proxy(leashed).get()
    leashed.revoke()
    with pytest.raises(WetwareError, match="revoked"):
        await large.read()


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_actor_takes_what_fits_its_memory_and_survives_the_rest(node, isolation):
    value = CONTENT * 20
    async with (
        await node.actor(Store, isolation=isolation) as roomy,
        await node.actor(Store, isolation=isolation, limits={"memory": "96MiB"}) as small,
    ):
        await small.forward(roomy, Large(value))
        assert await (await roomy.get()).read() == value
        assert (await small.fits(await roomy.get())).startswith("LimitError: a value of")
        assert await asyncio.gather(*(small.fits(Large(CONTENT)) for _ in range(6))) == ["yes"] * 6
        with pytest.raises(LimitError, match=r"wetware\.Large"):
            await small.size(value)


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_snippet_and_host_function_exchange_large_values(node):
    store = Store()
    store.value = CONTENT
    source = "import wetware\nawait store.put(wetware.Large((await (await store.get()).read())[::-1]))"
    result = await node.run(source, capabilities={"store": store})
    assert result.ok, result
    assert store.value == CONTENT[::-1]


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_read_fails_if_the_sender_has_ended(node):
    async with await node.actor(Store) as store:
        await store.put(Large(CONTENT))
        large = await store.get()
    with pytest.raises(RemoteError):
        await large.read()


async def test_many_small_arrays_all_travel_as_their_bytes():
    layers = {str(index): np.random.default_rng(index).random(MIB // 8) for index in range(24)}
    large = Large(layers)
    assert large.size < 24 * MIB * 1.4
    await Proxy(exported(store := Store())).put(large)
    assert all(np.array_equal(store.value[name], layer) for name, layer in layers.items())


@dataclass
class User:
    name: str


@dataclass
class Account(User):
    password: str


@dataclass
class Export:
    users: Large[list[User]]


class Accounts:
    def direct(self) -> Large[list[User]]:
        return Large([Account("ada", "hunter2")])

    def rows(self) -> dict[str, Large[list[User]]]:
        return {"users": Large([{"name": "ada", "password": "hunter2"}])}

    def record(self) -> Export:
        return Export(Large([Account("ada", "hunter2")]))

    def whole(self) -> Large:
        return Large([Account("ada", "hunter2")])

    async def add(self, users: Large[list[User]]):
        return repr(await users.read())

    async def upload(self, content: Large[bytes]):
        try:
            return await content.read()
        except RemoteError as error:
            return str(error)


@pytest.mark.parametrize("typed", [False, True])
async def test_hint_selects_the_fields_of_a_large_result(typed):
    accounts = proxy_of(exported(Accounts()), typed=typed)
    for large in (
        await accounts.direct(),
        (await accounts.rows())["users"],
        (await accounts.record())["users"],
    ):
        assert [dict(each) for each in await large.read()] == [{"name": "ada"}]
    assert (await (await accounts.whole()).read())[0].password == "hunter2"


@pytest.mark.parametrize("value", ["text", {"a": 1}, np.zeros(3), [np.zeros(3)]], ids=type)
async def test_hint_checks_a_large_argument(monkeypatch, value):
    for builder in "over_buffer", "joining":
        monkeypatch.setattr(f"wetware.base.typed_values.arrays.{builder}", None)
    accounts = Proxy(exported(Accounts()))
    assert "must be bytes" in await accounts.upload(Large(value))
    assert await accounts.upload(Large(b"x")) == b"x"
    assert await accounts.add(Large([User("ada")])) == "[User(name='ada')]"


class Maker:
    def make(self, size):
        return bytes(size)


async def test_sender_frees_a_value_with_its_last_chunk():
    content = bytearray(CONTENT)
    stream = Proxy(await Large(content)._find_capability())
    received = Arrival(Client(hook_of(stream)), "large", [len(CONTENT), "bytes"], Conventions()).build()
    assert await received.read() == CONTENT
    content.clear()  # which fails while there is a view of it, although `stream` is still open
    assert stream


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_retry_gets_the_memory_of_a_cancelled_read(node):
    class Stalled(Large):
        async def _find_capability(self):
            async def chunks():
                started.set()
                yield await asyncio.Future()

            return exported_generator(chunks(), None)

    started = asyncio.Event()
    value = bytes(150 * MIB)
    async with await node.actor(Store) as store:
        first = asyncio.ensure_future(store.fits(Stalled(value)))
        await started.wait()
        first.cancel()
        await asyncio.wait([first])
        assert await store.fits(Large(value)) == "yes"


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_error_of_an_oversized_result_names_the_wrapper(node):
    async with await node.actor(Maker) as maker:
        with pytest.raises(LimitError, match=r"wetware\.Large"):
            await maker.make(65 * MIB)


async def test_error_of_a_leash_names_the_wrapper():
    with pytest.raises(PermissionError, match=r"wetware\.Large"):
        await Proxy(leash(Store(), ask=lambda _: True)).size(CONTENT)


async def test_failed_read_frees_its_buffer_and_is_not_called_a_result():
    large = forged([64 * MIB, "bytes"], [bytes(MIB)])
    tracemalloc.start()
    try:
        with pytest.raises(RemoteError) as kept:
            await large.read()
        held, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert held < 32 * MIB, kept
    with pytest.raises(ClosedError, match="send it again"):
        await large.read()
