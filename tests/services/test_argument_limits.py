"""Arguments that the services would keep, or spend long on, are bounded."""

import asyncio
import json
import socket
import sys
import threading
from unittest.mock import Mock

import pytest

from wetware.base import plain_data
from wetware.base.quota import Quota
from wetware.capnp.client import hook_of
from wetware.cluster.keys.identity import NodeKey
from wetware.errors import LimitError, LocalError, RemoteError
from wetware.sandbox.replies import exceeded_limit
from wetware.schema.channel_capnp import Chan, Selectable_Case
from wetware.services.blobs.server import NodeBlobs
from wetware.services.blobs.store import BlobStore
from wetware.services.capstore.server import NodeCapStore
from wetware.services.channels.core.channel import BLOCKED_CALLS_QUOTA, BYTES_QUOTA
from wetware.services.channels.server import new_channel
from wetware.services.outbound import dialer
from wetware.services.pubsub.capabilities import PubSub
from wetware.services.pubsub.packed_messages import unpack_messages
from wetware.serving import websocket
from wetware.serving.wire.records import BODY_CHUNK
from wetware.spawn import host_objects


async def test_nested_namespaces_cannot_outgrow_a_name():
    inner = (await NodeCapStore().local_client().namespace(name="n" * 200)).store
    with pytest.raises(RemoteError, match="too long"):
        await inner.namespace(name="n" * 200)


async def test_empty_channel_values_count_with_their_objects():
    channel = Chan(hook_of(new_channel(9, Quota({"channels": 1, BLOCKED_CALLS_QUOTA: 9, BYTES_QUOTA: 300}))))
    await channel.send(value=b"")
    with pytest.raises(LimitError):
        await channel.send(value=b"")


async def test_more_ids_than_a_channel_can_hold_are_refused():
    receiving = (await new_channel().receiving(context=None))["receiving"]
    with pytest.raises(LocalError, match="cannot settle"):
        await receiving.settle(accepted=(), rejected=range(1 << 18), context=None)


async def test_huge_batch_of_messages_is_refused_without_being_read():
    me = NodeKey(bytes(32)).peer
    topic = (await PubSub(me).router(me).join(name="news", context=None))["topic"]
    with pytest.raises(LimitError, match="too many messages"):
        await topic.publish_all(messages=[None] * (1 << 18), context=None)
    with pytest.raises(RemoteError, match="more than 2"):
        unpack_messages([0, 0, 0, None], b"", 2)


async def test_long_paths_and_pin_names_of_blobs_are_refused_at_once(tmp_path):
    blobs = NodeBlobs(lambda: BlobStore(tmp_path / "blobs"))
    handle = blobs.create_handle()
    upload = (await handle.upload(context=None))["upload"]
    with pytest.raises(LimitError, match="too long"):
        await upload.file(path="p" * 5000, executable=False, context=None)
    cid = (await upload.finish(context=None))["cid"]
    with pytest.raises(LimitError, match="too long"):
        await handle.pin(cid=cid, name="n" * 5000, context=None)
    await blobs.close()


async def test_name_lookups_do_not_use_the_default_thread_pool(monkeypatch):
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_: [([threading.current_thread().name],)])
    (thread,) = await dialer._resolve("site.test", 80)
    assert thread.startswith("dns-lookup")


def test_mapping_whose_keys_all_have_one_hash_is_refused():
    pairs = [[number * sys.hash_info.modulus, 0] for number in range(1000)]
    with pytest.raises(ValueError, match="same hash"):
        plain_data.decode(json.dumps({"$map": pairs}).encode())
    powers = {1 << number: number for number in range(1000)}
    assert plain_data.decode(plain_data.encode(powers)) == powers


@pytest.mark.parametrize("claim", ["text", [], 1 << 2000], ids=lambda claim: type(claim).__name__)
def test_invalid_size_in_a_reply_does_not_reach_the_exit_reason(claim):
    assert exceeded_limit({"too_large": claim}, bytearray(), "token").used is None


async def test_select_whose_cases_share_one_value_is_refused():
    channel = new_channel(9)
    case = Selectable_Case.new(channel={"send": channel}, value=bytes(4096))
    assert (await channel.select(cases=[case], poll=True, context=None))["open"]
    with pytest.raises(LocalError, match="overlap"):
        await channel.select(cases=[case] * 3, poll=True, context=None)


async def test_arguments_of_a_waiting_host_call_stay_encoded(monkeypatch):
    decoded = []
    monkeypatch.setattr(host_objects, "MAX_CONCURRENT_CALLS", 1)
    monkeypatch.setattr(plain_data, "decode", lambda content: decoded.append(content) or ([], {}))
    gate = asyncio.Event()
    server = host_objects.exported(gate.wait)
    calls = asyncio.gather(*[server.invoke("", b"[[],{}]", "") for _ in range(3)])
    await asyncio.sleep(0)
    assert len(decoded) == 1
    gate.set()
    assert await calls == [{"result": b"true"}] * 3


def test_empty_websocket_messages_to_a_slow_client_are_limited(monkeypatch):
    monkeypatch.setattr(websocket, "MAX_UNSENT_EMPTY_MESSAGES", 2)
    stream = websocket.WebSocket(Mock(slow=True), ())
    stream.open = True
    for _ in range(3):
        assert stream.open
        stream.handle_record(BODY_CHUNK, b"")
    assert not stream.open
