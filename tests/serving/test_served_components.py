"""Components that export `wasi:http/incoming-handler`: each request gets an instance of its own."""

import asyncio
import contextlib
import os
from unittest.mock import Mock

import h11
import pytest
from http_client import Client, get
from http_components import FILLER, ISOLATIONS, Code
from isolated_node import ON_BOTH_NODES
from shared_nodes import kill_processes
from waiting import until
from web_server import WebServer

from wetware import Dir, Limits, Serve
from wetware.errors import LocalError
from wetware.serving.core.scaling import MAX_STARTING, Scaling
from wetware.wasm.wasi2.http.signatures import ERROR_CODE

LOCAL = "127.0.0.1:0"


@pytest.fixture
async def node(shared_node, node_class):
    async with shared_node(node_class, runners=2) as node:
        yield node
        kill_processes(node)


async def served(node, program, how=LOCAL, **spec):
    process = await node.spawn(program, serve=how, **spec)
    assert await process.site.ready()
    return process


def echoing():
    code = Code()
    _, body, stream = code.begin_response()
    code.copy(code.REQUEST, "request", stream)
    code.finish(body, stream)
    return code.handler()


def begin_upload(client, first=b"first"):
    """Send a part of a request. Its instance is busy until `end_upload`."""
    client.writer.write(
        b"POST / HTTP/1.1\r\nhost: a\r\ncontent-length: %d\r\n\r\n%b" % (len(first) + 4, first)
    )


async def end_upload(client):
    client.writer.write(b"last")
    if b"content-length" not in await client.reader.readuntil(b"last"):
        await client.reader.readuntil(b"0\r\n\r\n")


@pytest.mark.slow
@pytest.mark.default_isolation
async def test_requests_reuse_a_worker_by_default(node):
    site = (await served(node, echoing())).site
    async with Client(site.address) as client:
        assert (await client.ask("/")).status == 200
    # The instance for the next request starts ahead.
    await until(lambda: any(each.worker and each.worker.runs for each in node._parts[2].workers.guests()))


@pytest.mark.guarantee("wasi-http")
@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_each_request_gets_a_fresh_instance(node, isolation):
    code = Code()
    code.lines.append("(i32.store (i32.const 0) (i32.add (i32.load (i32.const 0)) (i32.const 0x31)))")
    _, body, stream = code.begin_response([(b"X-Served", b"yes")])
    code.write(stream, 0, 1)
    code.write(stream, *code("incoming-request.path-with-query", code.REQUEST).text(4))
    code.write(stream, *code("incoming-request.authority", code.REQUEST).text(4))
    code.finish(body, stream)
    site = (await served(node, code.handler(), isolation=isolation)).site
    async with Client(site.address) as client:
        for _ in range(3):
            answer = await client.ask("/a%20b?c")
            assert (answer.status, answer.headers["x-served"]) == (200, "yes")
            assert answer.body == b"1/a%20b?c" + client.name.encode()
        upgrade = [("connection", "upgrade"), ("upgrade", "websocket")]
        assert (await client.ask("/", headers=upgrade)).status == 200


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_bodies_stream_in_both_directions(node, isolation):
    site = (await served(node, echoing(), isolation=isolation)).site
    content = os.urandom(1 << 20)
    async with Client(site.address) as client:
        sending = asyncio.ensure_future(client.send("/", method="POST", body=content))
        assert (await client.answer()).body == content
        await sending
    async with Client(site.address) as client:
        begin_upload(client)
        await client.reader.readuntil(b"first")
        await end_upload(client)


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_long_body_can_be_written_before_its_response_is_set(node, isolation):
    code = Code()
    response, body, stream = code.begin_response(send=False)
    with code.repeat(20):
        code.write(stream, FILLER, 60_000)
    code.finish(body, stream)
    code("response-outparam.set", code.OUTPARAM, 0, response)
    site = (await served(node, code.handler(), isolation=isolation)).site
    assert (await get(site.address)).body == b"x" * 1_200_000


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_first_chunk_arrives_while_the_handler_computes(node, isolation):
    code = Code()
    code.write(code.begin_response()[2], b"first")
    code.lines.append("(loop $spin (br $spin))")
    async with Client((await served(node, code.handler(), isolation=isolation)).site.address) as client:
        await client.send("/")
        await client.reader.readuntil(b"first")


@pytest.mark.slow
async def test_client_is_told_to_continue_when_the_body_is_read(node):
    code = Code()
    response, body, stream = code.begin_response(send=False)
    code.copy(code.REQUEST, "request", stream)
    code.finish(body, stream)
    code("response-outparam.set", code.OUTPARAM, 0, response)
    async with Client((await served(node, code.handler())).site.address) as client:
        client.writer.write(b"PUT / HTTP/1.1\r\nhost: a\r\nexpect: 100-continue\r\ncontent-length: 4\r\n\r\n")
        assert await client.reader.readuntil(b"\r\n\r\n") == b"HTTP/1.1 100 Continue\r\n\r\n"
        client.writer.write(b"body")
        assert b"content-length: 4" in await client.reader.readuntil(b"body")


async def test_instances_start_on_demand_and_end_with_their_requests(node):
    process = await served(node, echoing())
    clients = [await Client(process.site.address).__aenter__() for _ in range(MAX_STARTING + 2)]
    for client in clients:
        begin_upload(client)
    for client in clients:
        await client.reader.readuntil(b"first")
    assert len(process.site.processes) == len(clients)
    for client in clients[::2]:
        await end_upload(client)
    for client in clients:
        await client.__aexit__()
    await until(lambda: [worker.used for worker in process.site.workers] == [False])
    await process.site.drain()
    assert await process.wait() == 0


@pytest.mark.parametrize("bound", ["children", "writable directory"])
async def test_request_waits_while_no_further_instance_is_allowed(node, tmp_path, bound):
    spec = {"limits": Limits(children=1)} if bound == "children" else {"dirs": [Dir(tmp_path, writable=True)]}
    site = (await served(node, echoing(), **spec)).site
    async with Client(site.address) as first, Client(site.address) as second:
        begin_upload(first)
        await first.reader.readuntil(b"first")
        begin_upload(second)
        await until(lambda: site._dispatcher.waiting)
        site.check_deadlines(site.now + 1)
        await end_upload(first)
        assert len(site.processes) <= 1
        await end_upload(second)


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.slow
@pytest.mark.parametrize("bound", ["total_memory", "node"])
async def test_instances_on_demand_leave_memory_for_growth(node, bound):
    code = Code()
    _, body, stream = code.begin_response()
    code.copy(code.REQUEST, "request", stream)
    code.lines.append("(if (i32.lt_s (memory.grow (i32.const 10)) (i32.const 0)) (then unreachable))")
    code.finish(body, stream)
    limits = Limits(memory=4 << 20, total_memory=3 << 20 if bound == "total_memory" else None)
    site = (await served(node, code.handler(), limits=limits)).site
    if bound == "node":
        memory = site.processes[0].executor.memory
        memory.allowed = memory.committed + (3 << 20)
    async with contextlib.AsyncExitStack() as stack:
        clients = [await stack.enter_async_context(Client(site.address)) for _ in range(16)]
        for client in clients:
            begin_upload(client)
            arrived = asyncio.ensure_future(client.reader.readuntil(b"first"))
            await until(lambda: arrived.done() or site._scaling.is_blocked)  # noqa: B023
            assert not arrived.done() or arrived.result()
            arrived.cancel()
        assert 1 < len(site.processes) < len(clients)
        for client in clients:
            await end_upload(client)
            await until(lambda: all(worker.open or not worker.used for worker in site.workers))
    assert site.responses[2] == len(clients)


async def test_site_serves_at_once_when_instances_can_start_again(node, monkeypatch, caplog):
    monkeypatch.setattr("wetware.serving.site.INITIAL_BACKOFF_SECONDS", 1000)
    monkeypatch.setattr("wetware.serving.site.MAX_BACKOFF_SECONDS", 1000)
    site = (await served(node, echoing())).site
    with monkeypatch.context() as patch:
        patch.setattr(site, "_launch", refuse := Mock(side_effect=LocalError("the account is full")))
        await get(site.address)
        await until(lambda: refuse.called)
        site.check_deadlines(site.now + 1)
        await until(lambda: refuse.call_count > 1)
    assert (await get(site.address)).status == 200
    assert caplog.text.count("the account is full") == 1


def test_scaling_follows_the_waiting_requests():
    scaling = Scaling(2, 20)
    assert scaling.should_add(0)
    scaling.total = 2
    assert [scaling.should_add(waiting) for waiting in (0, 2, 3)] == [False, False, True]
    scaling.total, scaling.assigned = 5 + MAX_STARTING, 5
    assert not scaling.should_add(100)
    scaling.assigned += 1
    assert scaling.should_add(100)
    scaling.total = scaling.assigned = 20
    assert not scaling.should_add(100)


@pytest.mark.guarantee("request-stream")
@ON_BOTH_NODES
@pytest.mark.slow
@pytest.mark.parametrize(
    ("failure", "status", "logged"),
    [
        ("trap", 502, "unreachable"),
        ("return", 500, "returned without finishing a response"),
        ("error", 500, "returned the error destination-not-found"),
        ("denied", 500, "http-request-denied; grant the host of its outgoing request with --http"),
        ("spin", 502, "cpu"),
        ("request stream", 502, "was not started as a web application"),
    ],
)
async def test_failing_handler_fails_only_its_request(node, caplog, failure, status, logged):
    code = Code()
    with code.when(code("incoming-request.method", code.REQUEST).byte()):  # not GET
        if failure == "error":
            code("response-outparam.set", code.OUTPARAM, 1, 2)
        elif failure == "denied":
            code("response-outparam.set", code.OUTPARAM, 1, ERROR_CODE.names.index("HTTP-request-denied"))
        elif failure == "request stream":  # skipping bytes would let a body pass for a record
            code("serve", b"", 32, 0)
        code.lines.append({"trap": "unreachable", "spin": "(loop $spin (br $spin))"}.get(failure, "return"))
    code.finish(*code.begin_response()[1:])
    limits = Limits(cpu=1) if failure == "spin" else None
    site = (await served(node, code.handler(), limits=limits)).site
    site.on_crash = pytest.fail
    assert (await get(site.address, method="POST")).status == status
    await until(lambda: logged in caplog.text.lower())
    assert (await get(site.address)).status == 200


@pytest.mark.guarantee("wasi-http")
@ON_BOTH_NODES
@pytest.mark.slow
@pytest.mark.parametrize("ending", ["return", "unreachable", "drop", "trailers", "short"])
async def test_unfinished_response_never_looks_complete(node, ending):
    code = Code()
    _, body, stream = code.begin_response([(b"content-length", b"9")] * (ending == "short"))
    code.write(stream, b"half")
    code.drop("output-stream", stream)
    if ending == "drop":
        code.drop("outgoing-body", body)
    elif ending in ("trailers", "short"):
        code("outgoing-body.finish", body, 1, code.fields([(b"a", b"b")] * (ending == "trailers")))
    else:
        code.lines.append(ending)
    site = (await served(node, code.handler())).site
    with contextlib.suppress(h11.RemoteProtocolError, ConnectionError):  # if the response had begun
        assert (await get(site.address)).status in (500, 502)


async def test_request_body_of_a_client_that_leaves_does_not_read_as_finished(node):
    site = (await served(node, echoing())).site
    (instance,) = site.processes
    async with Client(site.address) as client:
        begin_upload(client)
        await client.reader.readuntil(b"first")
    assert await instance.wait() == 107  # connection-terminated


@pytest.mark.slow
@pytest.mark.parametrize("method", [b"GET", b"HEAD"])
async def test_instance_that_sends_nothing_to_a_closed_client_is_killed(node, method):
    code = Code()
    stream = code.begin_response()[2]
    with code.repeat():
        code.write(stream, b"event")
        code("pollable.block", code("subscribe-duration", 10**6))
    site = (await served(node, code.handler())).site
    ((worker, instance),) = site.workers.items()
    async with Client(site.address) as client:
        client.writer.write(method + b" / HTTP/1.1\r\nhost: a\r\n\r\n")
        await client.reader.readuntil(b"\r\n\r\n")
        client.writer.write_eof()
        (connection,) = site.connections
        await until(lambda: connection._half_closed)
        for _ in range(3 * (method == b"GET")):  # a client that still reads keeps its stream
            site.check_deadlines(site.now + site.settings.answer + 1)
            await until(lambda: worker.requests[1].deadline == float("inf"))
        for _ in range(2):
            site.check_deadlines(site.now + site.settings.answer + 1)
        assert not worker.open
        assert (await instance.monitor()).kind == "killed"


@pytest.mark.slow
async def test_instance_can_work_after_its_response_but_not_for_ever(node):
    code = Code()
    code.finish(*code.begin_response()[1:])
    code.response(code.send(code.request(b"/later")))
    code("pollable.block", code("subscribe-duration", 10**15))
    async with WebServer({}) as server:
        site = (await served(node, code.handler(), http=f"api.test={server.at}")).site
        (instance,) = site.processes
        assert (await get(site.address)).status == 200
        await until(lambda: server.asked)
    site.check_deadlines(site.now + site.settings.answer + 2)
    assert (await instance.monitor()).kind == "killed"


@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_paused_instance_continues_its_request_and_a_hung_one_is_killed(node, isolation):
    site = (await served(node, echoing(), isolation=isolation)).site
    (instance,) = site.processes
    async with Client(site.address) as client:
        begin_upload(client)
        await client.reader.readuntil(b"first")
        instance.pause()
        assert (await get(site.address, method="POST", body=b"other")).body == b"other"
        instance.resume()
        await end_upload(client)
    await until(lambda: [(worker.ready, worker.used) for worker in site.workers] == [(True, False)])
    ((worker, instance),) = site.workers.items()
    instance.pause()
    answer = asyncio.ensure_future(get(site.address))
    await until(lambda: worker.used)
    site.check_deadlines(site.now + site.settings.answer + 1)
    assert ((await answer).status, (await instance.monitor()).kind) == (504, "killed")


@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_paused_application_holds_its_requests_until_it_is_resumed(node, isolation):
    leader = await served(node, echoing(), isolation=isolation)
    site, (first,) = leader.site, leader.site.processes
    leader.pause()
    site.check_deadlines(site.now + site.start_timeout + 1)
    answers = asyncio.gather(*(get(site.address, method="POST", body=b"held") for _ in range(2)))
    await until(lambda: answers.done() or site._dispatcher.waiting)
    assert [*site.processes] == [first]
    assert {each.info().state for each in site.processes} == {"paused"}
    site.check_deadlines(site.now + 1)
    assert not answers.done()
    leader.resume()
    assert [each.body for each in await answers] == [b"held"] * 2


@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_instances_share_a_capability_that_they_import(node, isolation):
    code, numbers = Code(), iter(b"123")
    code.lines.append(f"(i32.store (i32.const 0) {code.import_counter()})")
    _, body, stream = code.begin_response()
    code.write(stream, 0, 1)
    code.finish(body, stream)
    with pytest.raises(LocalError, match="counter"):
        await node.spawn(code.handler(), serve=LOCAL)
    spec = {"capabilities": {"counter": lambda: next(numbers)}, "isolation": isolation}
    site = (await served(node, code.handler(), **spec)).site
    assert [(await get(site.address)).body for _ in range(3)] == [b"1", b"2", b"3"]


async def test_drain_lets_a_request_finish(node):
    process = await served(node, echoing())
    async with Client(process.site.address) as client:
        begin_upload(client)
        await client.reader.readuntil(b"first")
        draining = asyncio.ensure_future(process.site.drain(200))
        await until(lambda: process.site.draining)
        await end_upload(client)
    await draining
    assert await process.wait() == 0


@pytest.mark.slow
async def test_options_that_do_not_fit_a_component_are_refused(node):
    with pytest.raises(LocalError, match="it has no application 'other'"):
        await node.spawn(echoing(), serve=Serve(LOCAL, "other"))
    with pytest.raises(LocalError, match="this program cannot serve HTTP"):
        await node.spawn(Code().command(), serve=LOCAL)
    with pytest.raises(LocalError, match="--serve"):
        await node.spawn(echoing())


@pytest.mark.slow
async def test_trap_of_a_handler_is_logged_with_its_backtrace(node, caplog):
    code = Code()
    code.lines.append("unreachable")
    named = code.handler().replace(b'(func (export "main")', b'(func $checkout (export "main")')
    assert (await get((await served(node, named)).site.address)).status == 502
    await until(lambda: "has ended" in caplog.text)
    assert "\n  in checkout" in caplog.text
