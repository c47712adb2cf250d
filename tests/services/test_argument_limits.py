"""Arguments that the services would keep, or spend long on, are bounded."""

import asyncio
import json
import socket
import sys
import threading
from unittest.mock import AsyncMock, Mock

import pytest

from wetware.base.guest_protocol.request_records import BODY_CHUNK
from wetware.base.quota import Quota
from wetware.base.values import plain_data
from wetware.capnp.client import hook_of
from wetware.cluster.keys.identity import NodeKey
from wetware.errors import LimitError, LocalError, RemoteError
from wetware.sandbox.replies import exceeded_limit
from wetware.schema.channel_capnp import Chan, Selectable_Case
from wetware.schema.pubsub_capnp import Topic_Consumer, Topic_Consumer_Server
from wetware.services.blobs import fetch
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.server import NodeBlobs
from wetware.services.blobs.source_server import SourceServer
from wetware.services.blobs.store import BlobStore
from wetware.services.capstore.server import NodeCapStore
from wetware.services.channels.core.channel import BLOCKED_CALLS_QUOTA, BYTES_QUOTA
from wetware.services.channels.server import new_channel
from wetware.services.outbound import dialer
from wetware.services.outbound.grants import AccountNetwork
from wetware.services.pubsub import capabilities as pubsub
from wetware.services.pubsub.capabilities import PubSub
from wetware.services.pubsub.packed_messages import unpack_messages
from wetware.serving import websocket
from wetware.spawn.calls import object_server
from wetware.spawn.calls.host_objects import exported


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
    monkeypatch.setattr(object_server, "MAX_CONCURRENT_CALLS", 1)
    monkeypatch.setattr(plain_data, "decode", lambda content: decoded.append(content) or ([], {}))
    gate = asyncio.Event()
    server = exported(gate.wait)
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


async def test_host_calls_wait_in_order_while_decoded_arguments_are_large(monkeypatch):
    monkeypatch.setattr(object_server, "MAX_DECODED_BYTES", 200_000)
    started, gate = [], asyncio.Event()

    async def hold(number, _value):
        started.append(number)
        await gate.wait()

    server = exported(hold)
    values = ["x" * 600_000, *[[[]] * 2000] * 3, None]
    calls = asyncio.gather(
        *[server.invoke("", plain_data.encode([each, {}]), "") for each in enumerate(values)]
    )
    for _ in range(1000):  # more loop iterations than the decoding can have steps
        await asyncio.sleep(0)
    assert started == [0, 1, 2]
    gate.set()
    assert await calls == [{"result": b"null"}] * 5
    assert started == [0, 1, 2, 3, 4]


async def test_logins_of_an_account_share_one_network_quota(monkeypatch):
    monkeypatch.setattr("wetware.services.outbound.scope.MAX_HELD_BYTES", 1024)
    login = AccountNetwork("site.test", None).factories()["http"]
    held = [await login(account).narrowed(hosts=[], methods=[], context=None) for account in "ab"]
    with pytest.raises(LimitError, match="used up"):
        held.append(await login("a").narrowed(hosts=[], methods=[], context=None))


async def test_cancelled_blob_reads_do_not_stay_queued():
    reads, done = SourceServer(None)._reads, []
    calls = [asyncio.ensure_future(reads.run(lambda: done.append(1))) for _ in range(100)]
    await asyncio.sleep(0)
    for call in calls:
        call.cancel()
    await reads.run(int)
    assert not done


async def test_shared_fetch_keeps_a_limited_number_of_cancelled_senders(monkeypatch):
    monkeypatch.setattr(fetch, "MAX_CANCELLED_SENDERS", 2)
    monkeypatch.setattr(asyncio, "to_thread", AsyncMock(return_value=False))
    fetcher, calls = fetch.BlobFetcher(None), []
    for number in range(9):
        calls.append(
            asyncio.ensure_future(fetcher.fetch(BlobCid.of(b""), Mock(), slots=asyncio.Semaphore(0)))
        )
        await asyncio.sleep(0)
        if number:
            calls[-1].cancel()
    (shared,) = fetcher._in_progress.values()
    assert len(shared._holders) == 3
    await fetcher.close()
    await asyncio.gather(*calls, return_exceptions=True)


async def test_delivery_to_consumers_yields_the_event_loop(monkeypatch):
    monkeypatch.setattr(pubsub, "MAX_CONSUMER_CALLS_PER_TURN", 4)
    received = asyncio.Queue()

    class Consumer(Topic_Consumer_Server):
        lost = None

        async def consume(self, *, msg, context):
            received.put_nowait(bytes(msg))

    me = NodeKey(bytes(32)).peer
    topic = (await PubSub(me).router(me).join(name="news", context=None))["topic"]
    consumer = Topic_Consumer(hook_of(Consumer()))
    subscribed = asyncio.ensure_future(topic.subscribe(consumer=consumer, buf=99, context=None))
    await asyncio.sleep(0)
    messages = [bytes([number]) for number in range(20)]
    topic.publish_locally(messages)
    await asyncio.sleep(0)
    assert [len(mailbox) for mailbox in topic._hold.topic.mailboxes] == [16]
    assert [await received.get() for _ in messages] == messages
    subscribed.cancel()
    await asyncio.wait([subscribed])
