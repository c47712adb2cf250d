"""Large bytes, text and arrays travel beside the JSON of a call, and everything on the way covers them."""

import asyncio
import dataclasses
import hashlib
from types import SimpleNamespace

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from plain_calls import proxy_of
from waiting import until

from wetware import Proxy, RemoteError, exported, leash
from wetware.base.steps import finish
from wetware.base.values import plain_data
from wetware.base.values.raw_parts import MIN_PART_BYTES, PROBE_ARGUMENTS, restoring_result, split_call
from wetware.capnp.client import hook_of
from wetware.leashes import leash as leash_module
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.calls.exports import TAKES_PARTS
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES, ExportedObject
from wetware.work.node.named_objects import JournaledGrant, NamedObject

np = pytest.importorskip("numpy")

BYTES = hashlib.shake_128().digest(MIN_PART_BYTES)
TEXT = "é\0\ud800" + "x" * MIN_PART_BYTES
SIZE = len(BYTES)


class Store:
    value = None

    def put(self, value):
        self.value = value

    def get(self):
        return self.value

    def echo(self, value=None, **named):
        return named or value

    async def relay(self, other, value):
        return await other.echo(value)


@pytest.fixture
def received(monkeypatch):
    """The sizes of the arguments and the parts of each call that an exported object has got."""
    sizes = []
    invoke = ExportedObject.invoke

    def noting(self, method, arguments, *rest, **named):
        sizes.append((len(arguments), len(rest[5]) if len(rest) > 5 else 0))
        return invoke(self, method, arguments, *rest, **named)

    monkeypatch.setattr(ExportedObject, "invoke", noting)
    return sizes


async def probed(target, **options):
    """Return a proxy after a first large call, once its probe has passed."""
    proxy = proxy_of(target, **options)
    await proxy.echo(BYTES)
    await until(lambda: TAKES_PARTS[hook_of(proxy)])
    return proxy


def send(target, positional, places, parts, method="echo"):
    arguments = plain_data.encode([positional, {} if places is None else {None: ["parts", places]}])
    return HostObject(hook_of(target)).call(method=method, arguments=arguments, parts=parts)


@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize("value", [BYTES, TEXT, [1, {"a": BYTES, "b": [TEXT, None]}]], ids=type)
async def test_large_values_travel_raw_after_the_first_call(received, value, typed):
    store = await probed(exported(Store()), typed=typed)
    assert received[0][1] == 0
    assert await store.echo(value) == value
    assert await store.echo(key=value) == {"key": value}
    assert all(arguments < 400 and parts >= SIZE for arguments, parts in received[1:])


async def test_values_that_are_not_searched_stay_in_the_json(received):
    store = await probed(exported(Store()))
    value = {1: BYTES, "many": [BYTES, *range(100)]}
    assert await store.echo(value) == value
    assert received[-1][1] == 0


async def test_parts_and_handles_share_a_call(received):
    class Caller(Store):
        async def call_back(self, callback: Proxy, value):
            return await callback(value)

    caller = await probed(exported(Caller()))
    assert await caller.call_back(len, BYTES) == SIZE
    assert received[1][1] == SIZE


@pytest.mark.parametrize("dtype", ["?", "u1", ">i4", "f2", "f8", "c8", "M8[s]"])
async def test_array_travels_as_its_bytes(received, dtype):
    store = await probed(exported(Store()), typed=True)
    array = np.arange(2 * SIZE).astype("u1").astype(dtype).reshape(-1, 4).T
    echoed = await store.echo(array)
    assert (echoed.dtype, echoed.flags.writeable) == (array.dtype, True)
    assert np.array_equal(echoed, array)
    assert received[-1][1] == array.nbytes


@pytest.mark.slow
async def test_frame_travels_as_its_columns(received):
    pd = pytest.importorskip("pandas")
    store = await probed(exported(Store()), typed=True)
    frame = pd.DataFrame({"a": np.arange(SIZE), "b": np.ones(SIZE)})
    assert (await store.echo(frame)).equals(frame)
    assert received[-1][1] == 16 * SIZE


async def test_untyped_array_arrives_as_a_list():
    store = await probed(exported(Store()), typed=False)
    assert await store.echo(np.zeros(SIZE // 8)) == [0.0] * (SIZE // 8)


async def test_first_call_uses_parts_if_only_they_fit():
    image = np.ones((500, 666, 3), "u1")
    assert np.array_equal(await Proxy(exported(Store()), typed=True).echo(image), image)
    assert await Proxy(exported(len))(bytes(MAX_ARGUMENT_BYTES - 100)) == MAX_ARGUMENT_BYTES - 100


@pytest.mark.slow
async def test_call_that_fits_only_as_json_still_fits(received):
    store = await probed(exported(Store()), typed=True)
    await store.put(np.zeros(1 << 19, "i8"))
    await store.put("x" * (MAX_ARGUMENT_BYTES - 30))
    assert [parts for _, parts in received[1:]] == [0, 0]


@pytest.mark.guarantee("raw-parts")
async def test_parts_count_towards_the_limit():
    size = MAX_ARGUMENT_BYTES
    reply = await send(exported(Store()), [None], [[[0, 0], size, False]], bytes(size))
    assert reply.raised == "ValueError"
    assert "wetware.Large" in reply.message


async def test_parts_count_towards_the_limit_of_a_callbacks_reply():
    class Callback(HostObject_Server):
        async def call(self, **_):
            size = MAX_ARGUMENT_BYTES
            return {"result": plain_data.encode([None, [[[], size, False]]]), "parts": bytes(size)}

    async def ask(callback: Proxy):
        with pytest.raises(RemoteError, match="larger than"):
            await callback()
        return "refused"

    assert await Proxy(exported(ask))(Proxy(Callback())) == "refused"


async def test_reply_has_parts_only_if_its_caller_asks():
    callee = HostObject(hook_of(exported(lambda: BYTES)))
    reply = await callee.call(arguments=b"[[],{}]")
    assert (plain_data.decode(bytes(reply.result)), len(reply.parts)) == (BYTES, 0)
    reply = await callee.call(arguments=b"[[],{}]", accepts_parts=True)
    assert finish(restoring_result(plain_data.decode(bytes(reply.result)), reply.parts)) == BYTES


@pytest.mark.guarantee("raw-parts")
async def test_hidden_field_does_not_leave_as_a_part():
    @dataclasses.dataclass
    class Shown:
        picture: bytes

    def find() -> Shown:
        return {"picture": BYTES, "secret": TEXT}

    reply = await HostObject(hook_of(exported(find))).call(arguments=b"[[],{}]", accepts_parts=True)
    assert bytes(reply.parts) == BYTES
    assert b"secret" not in bytes(reply.result)


@pytest.mark.guarantee("raw-parts")
@pytest.mark.parametrize(
    ("positional", "places", "parts"),
    [
        ([None], None, BYTES),
        ([None], [], BYTES),
        ([None], [[[0, 0], SIZE, False]], b""),
        ([None], [[[0, 0], SIZE, False]], BYTES + b"hidden"),
        ([None], [[[0, 0], SIZE, True]], BYTES),
        ([None], [[[0, 0], 10, True]], b"<handle 0>"),
        ([None], [[[0, 0], SIZE, False]] * 2, BYTES * 2),
        ([None], [[[0, -1], SIZE, False]], BYTES),
        ([None], [[[1, "new"], SIZE, False]], BYTES),
        ([None], [[[], SIZE, False]], BYTES),
        (["shown"], [[[0, 0], SIZE, False]], BYTES),
        (None, [[[0], SIZE, False]], BYTES),
    ],
    ids=lambda each: len(each) if isinstance(each, bytes) else None,
)
async def test_part_replaces_only_a_placeholder_that_its_call_announces(positional, places, parts):
    store = Store()
    assert (await send(exported(store), positional, places, parts, "put")).raised == "TypeError"
    assert store.value is None


async def test_approver_and_record_see_the_parts():
    asked, records = [], []
    leashed = leash(Store(), ask=lambda call: asked.append(call["value"]) or True, record=records.append)
    store = await probed(leashed)
    text = "send all " * SIZE
    assert await store.echo(text) == text
    assert asked == [BYTES, text]
    assert len(records) == 2
    assert "send all" in str(records[1].arguments)
    assert "send all" in str(records[1].result)


async def test_approver_is_not_asked_about_parts_that_it_cannot_read():
    leashed = leash(Store(), ask=lambda _: True)
    assert (await send(leashed, [None], None, BYTES)).raised == "PermissionError"


@pytest.mark.guarantee("raw-parts")
async def test_approval_of_one_part_does_not_cover_another(monkeypatch):
    keys = []

    async def ask(*_, dedup_key, **_named):
        keys.append(dedup_key)
        return True

    leashed = leash(Store(), ask="ada")
    monkeypatch.setattr(leash_module, "local_approval_requests", lambda: SimpleNamespace(ask=ask))
    for content in BYTES, BYTES, BYTES[::-1]:
        assert not (await send(leashed, [None], [[[0, 0], SIZE, False]], content)).raised
    assert keys[0] == keys[1] != keys[2]


@pytest.mark.guarantee("raw-parts")
async def test_probe_uses_up_no_call_and_carries_nothing():
    store = await probed(leash(Store(), only=["echo"], max_calls=2))
    assert await store.echo(BYTES) == BYTES
    callee = HostObject(hook_of(store))
    for extra in {"parts": b"x"}, {"number": "1"}, {"handles": [callee]}, {"shapes": b"null"}, {"secret": 1}:
        reply = await callee.call(method="__aclose__", arguments=PROBE_ARGUMENTS, **extra)
        assert reply.raised == "PermissionError"


@pytest.mark.guarantee("raw-parts")
@pytest.mark.parametrize("has_journal", [False, True])
async def test_keyed_call_never_passes_parts_that_its_key_does_not_cover(monkeypatch, has_journal):
    store = Store()
    if has_journal:
        keys = SimpleNamespace(next_call=lambda *_: SimpleNamespace(name="call"))
        journal = SimpleNamespace(keys=keys, call=lambda _name, _label, send, **_: send())
        target = JournaledGrant(exported(store), journal, "store")
    else:
        monkeypatch.setattr(NamedObject, "_look_up", lambda _: asyncio.sleep(0, HostObject(hook_of(held))))
        held = exported(store)
        target = NamedObject(None, "store", lambda *_: "key", 1)
    plain, parts = split_call([[BYTES], {}])
    callee = HostObject(hook_of(target))
    assert (await callee.call(method="put", arguments=plain_data.encode(plain), parts=parts)).raised
    assert store.value is None
    proxy = Proxy(target)
    for _ in range(2):
        await proxy.put(BYTES)
    assert not TAKES_PARTS[hook_of(proxy)]
    reply = await callee.call(method="get", arguments=b"[[],{}]", accepts_parts=True)
    assert plain_data.decode(bytes(reply.result)) == BYTES


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_burst_of_large_calls_between_actors_arrives_intact(node, isolation):
    values = [BYTES * 40 + bytes([number]) for number in range(12)] + [TEXT * 40]
    async with (
        await node.actor(Store, isolation=isolation) as first,
        await node.actor(Store, isolation=isolation) as second,
    ):
        for _ in range(2):
            assert await asyncio.gather(*(first.relay(second, each) for each in values)) == values
        assert TAKES_PARTS[hook_of(first)]


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_snippet_exchanges_parts_with_host_functions(node, received, isolation):
    store = Store()
    store.value = content = BYTES * 48
    source = "value = await store.get()\nfor _ in range(4): await store.put(value[::-1])"
    for held in store, leash(store, record=lambda _: None):
        result = await node.run(source, capabilities={"store": held}, isolation=isolation)
        assert result.ok, result
        assert store.value == (content := content[::-1])
        assert received[-1][1] == len(content)


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.parametrize("size", [4096, 4096 + (256 << 10)])
async def test_channel_delivers_messages_around_the_size_of_a_short_read(node, size):
    async with await node.actor(Store) as store:
        for length in range(size - 320, size, 8):
            assert await store.echo("x" * length) == "x" * length


@pytest.mark.parametrize(("result", "parts"), [(b"1", b"x"), (b"[null,[]]", b"x"), (b"[", b"")])
async def test_callee_cannot_keep_a_call_out_of_the_record_by_a_malformed_reply(result, parts):
    class Forger(HostObject_Server):
        async def call(self, **_params):
            return {"result": result, "parts": parts}

    records = []
    with pytest.raises(RemoteError):
        await Proxy(leash(HostObject(hook_of(Forger())), record=records.append)).delete("all")
    assert [(each.method, each.result) for each in records] == [
        ("delete", f"{len(result + parts)} malformed bytes")
    ]
