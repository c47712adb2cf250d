"""Calls as frames keep all values and all checks. `tests/capnp/test_frames.py` tests their protocol."""

import asyncio
import contextlib
import dataclasses
import datetime as dt
import enum
import hashlib
import math
import random
from collections import OrderedDict
from contextvars import ContextVar
from decimal import Decimal

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from plain_calls import proxy_of
from waiting import until

import wetware
from wetware import Proxy, exported, leash
from wetware.base.steps import finish
from wetware.base.typed_values.envelope import KEY
from wetware.base.values import plain_data
from wetware.base.values.message_pack import pack_if_plain
from wetware.base.values.raw_parts import restoring_call
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.frames import MAX_ARGUMENT_BYTES, OBJECT_INTERFACE, CallFrame
from wetware.capnp.rpc.vat import Vat
from wetware.capnp.wire.message_reader import Sender
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.calls import reply_forms
from wetware.spawn.calls.exports import encode_call, encode_for, reply_of
from wetware.spawn.calls.handles import Conventions
from wetware.spawn.calls.json_calls import converting_to_json
from wetware.spawn.calls.object_server import IDEMPOTENCY_KEY, MAX_CONCURRENT_CALLS, ExportedObject
from wetware.testing.cluster import LocalCluster


def nested(depth):
    value = []
    for _ in range(depth):
        value = [value]
    return value


SMALL_VALUES = {
    "scalars": [None, True, 1, 1.0, -0.0, "é\0", b"\xff", 2**64 - 1, -(2**63)],
    "large integers": [2**70, -(2**70)],
    "surrogate": "\ud800",
    "tuple keys": {(1, ("a", 2)): 3},
    "other keys": {None: None, 1: 2, 0.5: 3, b"key": 4},
    "nan": [math.nan, math.inf],
    "deep": nested(200),
    "envelope": {KEY: ["tuple", [1]]},
    "envelope with a list": {KEY: [["tuple", None], [1]], "value": [1]},
    "inner envelope": [{KEY: None}],
    "json forms": [{"$bytes": "AA=="}, {"$map": []}, {"$int": "1"}, {"$part": 0}],
    "call": [[1], {None: ["parts", []], 0: []}],
    "extended reply": ["", "<handle 0>", [[[1], "object"]]],
}
LARGE_VALUES = {
    "bytes": hashlib.shake_128().digest(3_900_000),  # too large as base64
    "floats": [0.5] * 600_000,  # too large as MessagePack
}


class Store:
    def echo(self, value):
        return value

    def echo_named(self, **named):
        return named["value"]

    async def relay(self, other: Proxy, value):
        return await other.echo(value)


class JsonStore(HostObject_Server):
    """A server that knows only the schema. It has the methods of `Store`."""

    def __init__(self):
        self.inner = HostObject(hook_of(exported(Store())))

    async def call(self, *, method, arguments, parts, accepts_parts, **_):
        reply = await self.inner.call(
            method=method, arguments=bytes(arguments), parts=bytes(parts), accepts_parts=accepts_parts
        )
        return {"result": bytes(reply.result), "raised": reply.raised, "message": reply.message}


def is_same(found, value):
    """Compare also the types, the order of keys, and NaN."""
    return found == value if value is LARGE_VALUES["floats"] else repr(found) == repr(value)


async def changed_by(call, values):
    """Return the names of the values that do not come back as they are."""
    return [name for name, value in values.items() if not is_same(await call(value), value)]


@pytest.fixture
async def connected():
    """Provide a function that returns a proxy of a capability, behind a connection with frames."""
    async with contextlib.AsyncExitStack() as stack:

        async def connect(target, **options):
            vats = [await stack.enter_async_context(each) for each in (Vat(), Vat(Proxy(target)))]
            near, _ = vats[0].connect_memory(vats[1])
            near.link.peer.ask_for_frames()
            hook = hook_of(near.bootstrap())
            await until(lambda: hook.resolved().takes_frames())
            return proxy_of(HostObject(hook.resolved()), **options)

        yield connect


@pytest.fixture
def shortcuts(monkeypatch):
    """For each frame that `answer_frame` has got, whether it has "answered", only "run", or "left" it."""
    outcomes = []
    answer_frame = ExportedObject.answer_frame

    def noting(self, frame):
        content = answer_frame(self, frame)
        outcomes.append("answered" if content is not None else "left" if frame.outcome is None else "run")
        return content

    monkeypatch.setattr(ExportedObject, "answer_frame", noting)
    return outcomes


# --- values
TARGETS = {
    "object": lambda: exported(Store()),
    "recording leash": lambda: leash(Store(), record=lambda _: None),
    "asking leash": lambda: leash(Store(), ask=lambda _: True),
    "schema": JsonStore,
    "leashed schema": lambda: leash(HostObject(hook_of(JsonStore())), record=lambda _: None),
}


@pytest.mark.parametrize("typed", [None, False])
@pytest.mark.parametrize("target", TARGETS)
async def test_small_values_travel_unchanged(connected, target, typed):
    for store in proxy_of(TARGETS[target](), typed=typed), await connected(TARGETS[target](), typed=typed):
        assert await changed_by(store.echo, SMALL_VALUES) == []
        assert await changed_by(lambda value: store.echo_named(value=value), SMALL_VALUES) == []  # noqa: B023 - awaited here


@pytest.mark.parametrize("name", ["bytes", pytest.param("floats", marks=pytest.mark.nightly)])
@pytest.mark.parametrize("target", TARGETS)
async def test_value_that_fits_a_call_in_only_one_form_travels(connected, target, name):
    store = await connected(TARGETS[target]())
    assert await store.echo(LARGE_VALUES[name]) == LARGE_VALUES[name]


@pytest.mark.slow
async def test_call_that_fits_only_as_json_still_fits(connected):
    length = await connected(exported(len))
    assert await length(LARGE_VALUES["floats"]) == 600_000
    assert await length("x" * (MAX_ARGUMENT_BYTES - 30)) == MAX_ARGUMENT_BYTES - 30


async def test_call_that_fits_in_no_form_is_refused_with_advice(connected):
    with pytest.raises(ValueError, match=r"wetware\.Large"):
        await (await connected(exported(len)))(bytes(MAX_ARGUMENT_BYTES))


class Size(enum.IntEnum):
    SMALL = 1


@pytest.mark.parametrize(
    "value",
    [
        (1, [2]),
        {1},
        bytearray(b"a"),
        [memoryview(b"a")],
        OrderedDict(a=1),
        Size.SMALL,
        nested(400),
        nested(900),
    ],
    ids=lambda value: type(value).__name__,
)
@pytest.mark.parametrize("typed", [[Size], False])
async def test_value_arrives_as_it_does_with_json(connected, value, typed):
    async def outcome(store):
        try:
            return repr(await store.echo(value))
        except wetware.LocalError as error:
            return str(error)

    with_frames = await connected(exported(Store()), typed=typed)
    assert await outcome(with_frames) == await outcome(proxy_of(JsonStore(), typed=typed))


@pytest.mark.guarantee("frames")
async def test_approver_and_record_see_the_values_of_frames(connected):
    asked, records = [], []
    leashed = leash(Store(), ask=lambda call: asked.append(call["value"]) or True, record=records.append)
    values = [b"\xff", {"a": [1]}, Decimal("1.10"), {KEY: ["tuple", [1]]}, 2**70]
    store = await connected(leashed)
    assert [await store.echo(each) for each in values] == asked == values
    with_json = leash(HostObject(hook_of(JsonStore())), record=(json_records := []).append)
    for each in values:
        await Proxy(with_json).echo(each)
    assert [(each.arguments, each.result) for each in records] == [
        (each.arguments, each.result) for each in json_records
    ]


@pytest.mark.parametrize("arguments", [b"", b"\xc1", b"\x92\x90\x90", b"\xa2ab", b"\x91\x90"])
@pytest.mark.parametrize("target", ["object", "asking leash", "schema"])
@pytest.mark.guarantee("frames")
async def test_malformed_frame_calls_nothing_and_keeps_the_connection(connected, target, arguments):
    store = await connected(TARGETS[target]())
    answer = hook_of(store).send(OBJECT_INTERFACE, 0, CallFrame("echo_named", arguments, 0, False))
    await until(lambda: answer.done)
    assert reply_of(answer).raised in ("TypeError", "PermissionError")
    assert await store.echo(1) == 1


async def test_handles_and_large_bytes_share_a_call(connected):
    value = LARGE_VALUES["bytes"]
    assert await (await connected(exported(Store()))).relay(exported(Store()), value) == value


@pytest.mark.parametrize("dtype", ["?", "u1", ">i4", "f2", "f8", "c8", "M8[s]"])
async def test_array_travels_as_its_bytes(connected, dtype):
    np = pytest.importorskip("numpy")
    store = await connected(exported(Store()), typed=True)
    array = np.arange(1 << 17).astype("u1").astype(dtype).reshape(-1, 4).T
    assert encode_for(hook_of(store), "", [array], {}, store._conventions).size < array.nbytes + 200
    echoed = await store.echo(array)
    assert (echoed.dtype, echoed.flags.writeable) == (array.dtype, True)
    assert np.array_equal(echoed, array)


@pytest.mark.parametrize("target", ["object", "schema"])
async def test_array_with_too_many_items_for_a_list_travels(connected, target):
    np = pytest.importorskip("numpy")
    image = np.ones((500, 666, 3), "u1")
    for store in Proxy(TARGETS[target](), typed=True), await connected(TARGETS[target](), typed=True):
        assert np.array_equal(await store.echo(image), image)


async def test_untyped_array_arrives_as_a_list(connected):
    np = pytest.importorskip("numpy")
    assert await (await connected(exported(Store()), typed=False)).echo(np.zeros(8192)) == [0.0] * 8192


@pytest.mark.slow
async def test_data_frame_travels_as_its_columns(connected):
    pd, np = pytest.importorskip("pandas"), pytest.importorskip("numpy")
    store = await connected(exported(Store()), typed=True)
    frame = pd.DataFrame({"a": np.arange(1 << 16), "b": np.ones(1 << 16)})
    assert encode_for(hook_of(store), "", [frame], {}, store._conventions).size < (16 << 16) + 500
    assert (await store.echo(frame)).equals(frame)


class Hoard:
    def __init__(self):
        self.kept = []

    def make(self, size):
        return {"content": bytes(size)}

    def keep(self, content):
        self.kept.append(content)


VALUES = pytest.mark.parametrize(
    "values",
    [
        pytest.param(SMALL_VALUES | {"bytes": LARGE_VALUES["bytes"]}, id="most"),
        pytest.param({"floats": LARGE_VALUES["floats"]}, id="floats", marks=pytest.mark.nightly),
    ],
)
ISOLATIONS = pytest.mark.parametrize("isolation", ["shared", "process"])


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@ISOLATIONS
@VALUES
async def test_values_travel_between_actors_and_their_host(node, isolation, values):
    async with (
        await node.actor(Store, isolation=isolation) as first,
        await node.actor(Store, isolation=isolation) as second,
    ):
        assert await changed_by(first.echo, values) == []
        for other in second, exported(Store()), leash(second, ask=lambda _: True), Proxy(JsonStore()):
            assert await changed_by(lambda value: first.relay(other, value), values) == []  # noqa: B023 - awaited here


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@ISOLATIONS
@VALUES
async def test_values_travel_between_a_snippet_and_its_grants(node, isolation, values):
    returned = {}

    def put(name, value):
        returned[name] = value

    source = f"for name in {[*values]}: await put(name, await store.echo(await get(name)))"
    for store in Store(), leash(Store(), record=lambda _: None), Proxy(JsonStore()):
        returned.clear()
        grants = {"get": lambda name: values[name], "put": put, "store": store}
        result = await node.run(source, capabilities=grants, isolation=isolation)
        assert result.ok, result
        assert [name for name, value in values.items() if not is_same(returned[name], value)] == []


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@VALUES
async def test_values_travel_between_a_client_and_actors_on_other_nodes(tmp_path, values):
    async with LocalCluster(tmp_path, ("anna", "bert")) as cluster:
        first, second = [
            await cluster.client.actor(Store, where=[f"name={name}"]) for name in ("bert", "anna")
        ]
        assert await changed_by(first.echo, values) == []
        assert hook_of(first).resolved().takes_frames()
        for other in second, exported(Store()):
            assert await changed_by(lambda value: first.relay(other, value), values) == []  # noqa: B023 - awaited here


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@ISOLATIONS
async def test_burst_of_large_calls_between_actors_arrives_intact(node, isolation):
    values = [LARGE_VALUES["bytes"][number:2_600_000] for number in range(12)] + [
        "é\0\ud800" + "x" * 2_600_000
    ]
    async with (
        await node.actor(Store, isolation=isolation) as first,
        await node.actor(Store, isolation=isolation) as second,
    ):
        assert await asyncio.gather(*(first.relay(second, each) for each in values)) == values


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_actor_returns_almost_a_third_of_its_free_memory(node):
    async with await node.actor(Hoard, limits={"memory": "96M"}) as hoard:
        assert await hoard.make(15 << 20) == {"content": bytes(15 << 20)}


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_actor_ends_when_a_call_that_does_not_fit_closes_its_connection(node):
    hoard = await node.actor(Hoard, limits={"memory": "64M"}, stderr="capture")
    with contextlib.suppress(wetware.BrokenError):
        for _ in range(32):
            await hoard.keep(bytes(2_000_000))
    process = wetware.process_of(hoard)
    await process.monitor()
    assert b"no call can reach it" in await process.stderr.read()


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_actor_refuses_keys_that_have_the_same_hash_only_in_a_guest(node):
    async with await node.actor(Store) as store:
        with pytest.raises(TypeError, match="same hash"):
            await store.echo({number * (2**31 - 1): None for number in range(2000)})
        for keys in range(2000), map(str, range(2000)):
            value = [dict.fromkeys(keys), {}]
            assert await store.echo(value) == value


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.parametrize("size", [4096, 4096 + (256 << 10)])
async def test_channel_delivers_messages_around_the_size_of_a_short_read(node, size):
    async with await node.actor(Store) as store:
        for length in range(size - 320, size, 8):
            assert await store.echo("x" * length) == "x" * length


# --- the adapter
@dataclasses.dataclass
class Line:
    price: Decimal
    tags: list


SCALARS = (
    None,
    True,
    0,
    -1,
    2**63,
    0.1,
    1e300,
    -0.0,
    math.nan,
    "",
    "é\0\U0001f600",
    "$map",
    KEY,
    b"",
    b"\xff",
)
OTHERS = (Decimal("1.10"), dt.date(2020, 1, 2), Size.SMALL, bytearray(b"a"), Line(Decimal(2), ["a"]))


def random_value(chance, depth, leaves):
    if not depth or chance.random() < 0.3:
        return chance.choice(leaves)
    count = chance.choice((0, 1, 1, 2, 3, 200 if depth < 3 else 4))
    items = [random_value(chance, depth - 1 if count < 200 else 0, leaves) for _ in range(count)]
    keys = chance.choice(([f"key {at}" for at in range(count)], chance.choices(SCALARS, k=count)))
    kinds = [items, items, dict(zip(keys, items, strict=True))]
    return chance.choice(kinds if leaves is SCALARS else [*kinds, tuple(items)])


@pytest.mark.seeds(range(0, 10_000, 50), quick=3)
async def test_adapter_makes_the_bytes_that_the_caller_would_have_encoded(first):
    hook = hook_of(exported(Store()))
    compared = 0
    for seed in range(first, first + 50):
        chance = random.Random(seed)
        leaves = chance.choice((SCALARS, SCALARS + OTHERS))
        args = [random_value(chance, 3, leaves) for _ in range(chance.randrange(3))]
        named = {name: random_value(chance, 2, leaves) for name in chance.sample(["a", "$b"], seed % 3)}
        args += [len] * (chance.random() < 0.1)
        conventions = Conventions(typed=chance.choice((None, True, False)))
        sent = encode_for(hook, "", args, named, conventions)
        if isinstance(sent, CallFrame) or sent.is_packed:
            converted = finish(converting_to_json(sent.arguments, None))
            assert converted == (encode_call(args, named, conventions)[0], b""), seed
            compared += 1
    assert compared >= 25


@pytest.mark.parametrize("size", [3_000_000, 3_900_000])
async def test_adapter_uses_parts_only_if_the_json_does_not_fit(size):
    args, conventions = [bytes(size)], Conventions()
    sent = encode_for(hook_of(exported(len)), "", args, {}, conventions)
    arguments, parts = finish(converting_to_json(sent.arguments, None))
    assert len(parts) == (size if size * 4 // 3 > MAX_ARGUMENT_BYTES else 0)
    restored = plain_data.decode(arguments)
    if parts:
        finish(restoring_call(restored, parts))
    assert plain_data.encode(restored) == encode_call(args, {}, conventions)[0]


async def test_adapter_makes_the_same_bytes_for_an_array_that_is_too_short_to_travel_raw():
    np = pytest.importorskip("numpy")
    args, conventions = [np.arange(255.0)], Conventions(typed=True)
    sent = encode_for(hook_of(exported(len)), "", args, {}, conventions)
    assert finish(converting_to_json(sent.arguments, None))[0] == encode_call(args, {}, conventions)[0]


# --- calls that are answered at once
@dataclasses.dataclass
class Shown:
    name: str


@dataclasses.dataclass
class Account(Shown):
    password: str = "hidden"


ROW = {"name": "ada", "password": "hidden"}


@pytest.mark.guarantee("frames")
@pytest.mark.parametrize("is_async", [False, True])
async def test_caller_pays_for_packing_a_large_result_once(is_async, monkeypatch):
    rows, charges, packed = [{"id": number} for number in range(10_000)], [], []
    monkeypatch.setattr(reply_forms, "pack_if_plain", lambda each: packed.append(each) or pack_if_plain(each))

    async def later():
        return rows

    async with Vat() as own, Vat(Proxy(exported(later if is_async else lambda: rows))) as other:
        near, far = own.connect_memory(other)
        near.link.peer.ask_for_frames()
        far.link.peer.connection.answers.sender = sender = Sender(1000)
        sender.on_cpu = charges.append
        hook = hook_of(near.bootstrap())
        await until(lambda: hook.resolved().takes_frames())
        assert await proxy_of(HostObject(hook.resolved()))() == rows
    assert packed == [rows]
    assert sum(charges) > 0


def returning(value, hint):
    def find():
        return value

    find.__annotations__ = {"return": hint}
    return exported(find)


@pytest.mark.parametrize("typed", [None, False])
@pytest.mark.parametrize(
    ("value", "hint"),
    [
        *((ROW, Shown), (ROW, Shown | None), ([ROW], list[Shown]), ({"a": [ROW]}, dict[str, list[Shown]])),
        *((Account("ada"), Shown), (ROW, None), ("hidden", None)),
    ],
)
async def test_hidden_fields_stay_hidden(connected, shortcuts, value, hint, typed):
    found = repr(await (await connected(returning(value, hint), typed=typed))())
    assert "hidden" not in found
    assert ("ada" in found) == (hint is not None)
    assert shortcuts == ["run"]


@pytest.mark.parametrize(
    ("value", "hint"), [("hidden", int), (ROW, str), ([ROW], list[str]), ("hidden", Shown), (ROW, list[int])]
)
async def test_result_that_its_hint_does_not_describe_is_not_sent(connected, shortcuts, value, hint):
    with pytest.raises(wetware.RemoteError) as caught:
        await (await connected(returning(value, hint)))()
    assert "hidden" not in str(caught.value)
    assert shortcuts == ["run"]


@pytest.mark.guarantee("frames")
async def test_arguments_are_checked_and_converted_by_their_hints(connected, shortcuts):
    seen = []

    def order(count: int, price: float) -> float:
        seen.append((count, price))
        return count * price

    call = await connected(exported(order))
    assert await call(2, 1.5) == 3.0
    for arguments in ("2", 1.5), (None, 1.5), ([2], 1.5), (2,), (2, 1.5, 0):
        with pytest.raises(TypeError):
            await call(*arguments)
    with pytest.raises(TypeError):
        await call(2, 1.5, other=1)
    assert await call(2, 3) == 6.0
    assert repr(seen) == "[(2, 1.5), (2, 3.0)]"
    assert shortcuts == ["answered", *["left"] * 7]


async def test_method_that_is_not_offered_cannot_be_called(connected):
    store = await connected(exported(Store(), only=["echo_named"]))
    with pytest.raises(AttributeError, match="no method 'echo'"):
        await store.echo(1)


class SoldOutError(Exception):
    pass


def raising(error):
    raise error


@pytest.mark.parametrize(
    ("make", "wanted", "shortcut"),
    [
        (lambda: {"a": [1]}, {"a": [1]}, "answered"),
        (lambda: 2**70, 2**70, "run"),
        (lambda: bytes(MAX_ARGUMENT_BYTES), bytes(MAX_ARGUMENT_BYTES), "run"),
        (lambda: Shown("ada"), Shown("ada"), "run"),
        (lambda: (each for each in "ab"), ["a", "b"], "run"),
        (lambda: asyncio.sleep(0, "late"), "late", "run"),
        (lambda: raising(SoldOutError("tea")), SoldOutError, "run"),
        (lambda: raising(StopIteration()), wetware.RemoteError, "run"),
        (object, wetware.RemoteError, "run"),
    ],
    ids=["plain", "integer", "large", "record", "generator", "awaitable", "listed", "unlisted", "unsendable"],
)
async def test_method_runs_once_whatever_it_gives(connected, shortcuts, make, wanted, shortcut):
    runs = []

    def method():
        runs.append(None)
        return make()

    call = await connected(exported(method, errors=[SoldOutError]), typed=[Shown], errors=[SoldOutError])
    if isinstance(wanted, type):
        with pytest.raises(wanted):
            await call()
    else:
        result = await call()
        assert ([each async for each in result] if isinstance(wanted, list) else result) == wanted
    assert (len(runs), shortcuts[0]) == (1, shortcut)


@pytest.mark.parametrize("limit", [exported, leash])
async def test_max_calls_counts_frames(connected, limit):
    store = await connected(limit(Store(), max_calls=2))
    assert [await store.echo(number) for number in range(2)] == [0, 1]
    with pytest.raises(PermissionError):
        await store.echo(2)


@pytest.mark.parametrize("limit", [None, 1])
async def test_frame_waits_for_a_slot_of_its_object(connected, shortcuts, limit):
    class Gate(Store):
        opened = asyncio.Event()

        async def wait(self):
            await self.opened.wait()

    gate = await connected(exported(Gate(), max_concurrent_calls=limit))
    waiting = asyncio.gather(*(gate.wait() for _ in range(limit or MAX_CONCURRENT_CALLS)), gate.echo(1))
    await until(lambda: len(shortcuts) > (limit or MAX_CONCURRENT_CALLS))
    assert set(shortcuts) == {"left"}
    Gate.opened.set()
    assert (await waiting)[-1] == 1


async def test_small_frame_does_not_overtake_a_large_one_that_is_being_read(connected):
    sizes = []
    note = await connected(exported(lambda value: sizes.append(len(value))))
    await asyncio.gather(note([[]] * 70_000), note([]))
    assert sizes == [70_000, 0]


async def test_method_for_threads_does_not_run_on_the_loop(connected):
    call = await connected(exported(lambda: asyncio._get_running_loop() is None, call_in="thread"))
    assert await call()


@pytest.mark.parametrize("is_shielded", [False, True])
async def test_awaitable_of_a_plain_function_is_cancelled_unless_it_is_shielded(connected, is_shielded):
    gate, events = asyncio.Event(), []

    async def work():
        events.append("started")
        try:
            await gate.wait()
        finally:
            events.append("finished" if gate.is_set() else "cancelled")

    class Worker(Store):
        @wetware.shielded(is_shielded)
        def start(self):
            return work()

    worker = await connected(exported(Worker()))
    call = asyncio.ensure_future(worker.start())
    await until(lambda: events)
    call.cancel()
    await asyncio.wait([call])
    await worker.echo(None)  # it follows the cancellation
    gate.set()
    await until(lambda: len(events) == 2)
    assert events[1] == ("finished" if is_shielded else "cancelled")


USER = ContextVar("user")


async def test_each_call_has_a_copy_of_the_context_of_its_export(connected, shortcuts):
    async def later():
        await asyncio.sleep(0)
        return USER.get()

    def switch(is_awaited):
        before = USER.get()
        USER.set(f"{before} and a call")
        return later() if is_awaited else before

    USER.set("exporter")
    function = exported(switch)
    USER.set("connector")
    call = await connected(function)
    assert [await call(each) for each in (False, True, False)] == [
        "exporter",
        "exporter and a call",
        "exporter",
    ]
    assert shortcuts == ["answered", "run", "answered"]


async def test_frame_sees_no_idempotency_key_of_another_call(connected):
    token = IDEMPOTENCY_KEY.set("of the call that has made the object")
    function = exported(wetware.idempotency_key)
    IDEMPOTENCY_KEY.reset(token)
    for each in function, exported(wetware.idempotency_key):
        call = await connected(each)
        keyed = await HostObject(hook_of(call)).call(arguments=b"[[],{}]", number="key")
        assert (bytes(keyed.result), await call()) == (b'"key"', "")
