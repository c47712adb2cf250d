"""Large bytes and text may arrive beside the JSON of a call, and everything on the way covers them."""

import asyncio
import hashlib
from types import SimpleNamespace

import pytest

from wetware import Proxy, RemoteError, exported, leash
from wetware.base.values import plain_data
from wetware.base.values.raw_parts import MIN_PART_BYTES, split_call
from wetware.capnp.client import hook_of
from wetware.leashes import leash as leash_module
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES
from wetware.work.node.named_objects import JournaledGrant, NamedObject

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


def send(target, positional, places, parts, method="echo"):
    arguments = plain_data.encode([positional, {} if places is None else {None: ["parts", places]}])
    return HostObject(hook_of(target)).call(method=method, arguments=arguments, parts=parts)


@pytest.mark.parametrize("value", [BYTES, TEXT, [1, {"a": BYTES, "b": [TEXT, None]}]], ids=type)
async def test_parts_of_a_call_return_to_their_places(value):
    plain, parts = split_call([[], {"key": value}])
    assert len(parts) >= SIZE
    callee = HostObject(hook_of(exported(Store())))
    reply = await callee.call(method="echo", arguments=plain_data.encode(plain), parts=parts)
    assert plain_data.decode(bytes(reply.result)) == {"key": value}


async def test_parts_of_a_reply_return_to_their_places_also_in_its_record():
    class OldCallee(HostObject_Server):
        async def call(self, **_):
            return {"result": plain_data.encode([[1, None], [[[1], 2 * SIZE, True]]]), "parts": b"ab" * SIZE}

    records = []
    assert await Proxy(leash(HostObject(hook_of(OldCallee())), record=records.append))() == [1, "ab" * SIZE]
    assert "abab" in str(records[0].result)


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
    text = "send all " * SIZE
    assert not (await send(leashed, [None], [[[0, 0], len(text), True]], text.encode())).raised
    assert asked == [text]
    assert "send all" in str(records[0].arguments)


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
@pytest.mark.parametrize("has_journal", [False, True])
async def test_keyed_call_never_passes_parts_that_its_key_does_not_cover(monkeypatch, has_journal):
    store = Store()
    if has_journal:
        keys = SimpleNamespace(next_call=lambda *_: SimpleNamespace(name="call"))
        journal = SimpleNamespace(keys=keys, names={}, call=lambda _name, _label, send, **_: send())
        target = JournaledGrant(exported(store), journal, "store")
    else:
        monkeypatch.setattr(NamedObject, "_look_up", lambda _: asyncio.sleep(0, HostObject(hook_of(held))))
        held = exported(store)
        target = NamedObject(None, "store", lambda *_: "key", 1)
    plain, parts = split_call([[BYTES], {}])
    callee = HostObject(hook_of(target))
    assert (await callee.call(method="put", arguments=plain_data.encode(plain), parts=parts)).raised
    assert store.value is None
    await Proxy(target).put(BYTES)
    reply = await callee.call(method="get", arguments=b"[[],{}]", accepts_parts=True)
    assert plain_data.decode(bytes(reply.result)) == BYTES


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
