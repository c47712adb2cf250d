"""A repeated turn of a durable function gets the same inputs, and so takes the same path."""

import asyncio
import os
import random

import pytest
from crashing_programs import PROGRAMS, Shop, check_programs
from guests_fixtures import PYTHON_GUESTS
from interrupted_functions import function_node
from node_fleet import Fleet
from waiting import until
from web_server import WebServer, certificate

import wetware
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError
from wetware.wasm.python import data_package
from wetware.work.node import call_journal, function_runner, function_tape, journaled_http
from wetware.work.node.secret_store import Envelope

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
NIGHTLY = pytest.mark.nightly


UNRECORDED_CLOCK = """
def unrecorded():  # as a native module's monotonic clock
    return eval("__import__('time').time_ns()", {"__name__": "wetware.clock"})
"""


@pytest.fixture
async def rig(tmp_path):
    async with function_node(tmp_path) as rig:
        yield rig


async def turns(rig):
    return sum(each.kind == "turn" for each in (await rig.functions.details("f")).history)


@pytest.mark.guarantee("stored-replies")
async def test_ordinary_programs_have_each_effect_once_after_a_crash(tmp_path, monkeypatch):
    monkeypatch.setattr(function_runner, "usable_cpus", lambda: len(PROGRAMS))
    shop = Shop()
    async with WebServer(shop._pages()) as web, function_node(tmp_path, shop, http=web.at) as rig:
        await check_programs(rig.functions, shop, web.at, list(PROGRAMS), rig.interrupt, crashes=1)


@NIGHTLY
@pytest.mark.default_isolation
async def test_ordinary_programs_have_each_effect_once_on_three_nodes_that_are_killed(tmp_path):
    shop, fleet, nodes = Shop(), Fleet(tmp_path), []

    async def start():
        for number in range(3):
            data = "--data", str(tmp_path / f"node{number}"), "--blobs", str(tmp_path / f"blobs{number}")
            address = nodes[number].address if len(nodes) > number else "127.0.0.1:0"
            words = *data, "--listen", address, "--no-multicast", "--http", web.at
            nodes[number : number + 1] = [await asyncio.to_thread(fleet.start, *words)]
        await asyncio.to_thread(fleet.meet, nodes)

    async def kill_all():
        for node in nodes:
            node.kill()
        await start()

    async with WebServer(shop._pages()) as web:
        try:
            await start()
            addresses, runtime = [node.address for node in nodes], RuntimeDirectory(tmp_path / "run")
            async with wetware.connect(addresses, runtime=runtime, timeout=120) as client:
                stop = asyncio.Event()
                worker = asyncio.create_task(client.provide("cluster/app", shop, stop=stop))
                try:
                    await check_programs(
                        client.functions, shop, web.at, list(PROGRAMS), kill_all, seconds=300
                    )
                finally:
                    shop.opened.set()
                    stop.set()
                    await worker
        finally:
            fleet.close()


async def test_lone_calls_random_values_and_timeouts_add_no_write(rig):
    calls = "[await asyncio.wait_for(app.do(str(uuid.uuid4())), 600) for _ in range(5)]"
    await rig.start(f"import asyncio, uuid\nasync def f(): {calls}; await app.gate()")
    await rig.reached(lambda: rig.app.gates[""])
    assert sorted("/tape." in item.key for item in await rig.stored("reply/")) == [False] * 5 + [True]
    await rig.functions.remove("f")


async def test_seed_is_sealed_and_new_in_each_turn(tmp_path, monkeypatch):
    seeds, read = [], function_tape.FunctionTape._read_seed

    async def read_and_note(tape):
        seeds.append(await read(tape))
        return seeds[-1]

    monkeypatch.setattr(function_tape.FunctionTape, "_read_seed", read_and_note)
    async with function_node(tmp_path) as rig:
        rig.node.features.work.secrets.use_ring(KeyRing([ClusterKey(os.urandom(32))]))
        await rig.start("async def f(): await checkpoint(); await app.gate()")
        await rig.reached(lambda: rig.app.gates[""])
        [chunk] = await rig.stored("reply/")
        sealed = bytes.fromhex(call_journal.Reply.read(chunk.value.partition(b"\n")[2]).message)
        assert Envelope.read(sealed).sealer
        assert seeds[1] not in Envelope.read(sealed).key
        await rig.interrupt()
        await rig.value()
    assert seeds[0] != seeds[1] == seeds[2]


@pytest.mark.guarantee("stored-replies")
async def test_replay_that_differs_fails_and_names_both_calls(rig):
    source = """
async def f():
    await app.do(unrecorded())
    await app.gate()"""
    await rig.start(UNRECORDED_CLOCK + source)
    await rig.interrupt_at_gate()
    reason = str((await rig.functions.wait("f")).reason)
    assert "calls app.do with other arguments where the interrupted attempt called app.do" in reason
    assert len(rig.app.calls) == 1


INPUTS = {
    "strftime": "[time.strftime('%s'), time.strftime('%T'), time.localtime()[:6]]",
    "to_thread": "[str(await asyncio.to_thread(*each)) for each in [(os.urandom, 8), (time.time,)]]",
    "CPU time": "[time.process_time(), time.thread_time_ns(), time.perf_counter(), *os.times()]",
    "clock_gettime": "[time.clock_gettime(each) for each in (time.CLOCK_MONOTONIC, time.CLOCK_REALTIME)]",
    "file times": "[open('file', 'w').close(), os.path.getmtime('file'), os.stat('file').st_ctime_ns]",
    "durations": "sum(1 / -(clock() - clock()) for clock in [time.time, time.perf_counter] * 400)",
    "preloaded": "__import__('sched')._time()",
    "finalizer": "await name_after_finalizers()",
    "set of calls": "await order_of_calls()",
}
FINALIZERS = """
async def order_of_calls():
    spacers = [(each, each) for each in range(unrecorded() // 1000 % 5000)]  # they move the addresses
    calls = [app.do("never") for _ in range(8)]
    for each in calls:
        each.close()
    return [calls.index(each) for each in set(calls)]

async def name_after_finalizers():
    import asyncio, gc

    class Client:
        def __del__(self):
            asyncio.create_task(asyncio.sleep(0.001))

    for _ in range(unrecorded() // 1000 % 50):
        client = Client()
        client.cycle = client
    client = None
    gc.collect()
    await (task := asyncio.create_task(asyncio.sleep(0.001)))
    return task.get_name()
"""


@pytest.mark.parametrize(
    "names",
    [
        pytest.param(list(INPUTS), id="all"),
        *(pytest.param([each], id=each, marks=NIGHTLY) for each in INPUTS),
    ],
)
async def test_replay_gets_the_same_values_from_indirect_sources(rig, names):
    values = ", ".join(INPUTS[name] for name in names)
    source = f"""
async def f():
    import asyncio, os, time, uuid
    await app.do([{values}, str(uuid.uuid4())])
    time.sleep(1)  # so that `strftime` has changed
    await app.gate()"""
    await rig.start(UNRECORDED_CLOCK + FINALIZERS + source, imports=["sched"])
    await rig.interrupt_at_gate()
    await rig.value()
    assert (len(rig.app.calls), await rig.warnings()) == (1, [])


async def test_timer_from_after_the_end_of_a_tape_is_on_the_next_one(rig):
    source = """
async def f():
    import asyncio, threading, uuid
    thread = threading.Thread(); thread.start(); thread.join()
    timer = asyncio.create_task(asyncio.sleep(3))
    await checkpoint()
    while not timer.done():
        await asyncio.sleep(0.05)
    await app.do(str(uuid.uuid4()))
    await app.gate()"""
    await rig.start(source)
    await rig.interrupt_at_gate()
    await rig.value()
    assert len(rig.app.calls) == 1


async def test_generators_that_the_function_has_seeded_continue_in_the_next_turn(rig):
    source = """
async def f():
    import random, sys
    generators = random, sys.modules.setdefault("numpy.random", random.Random())
    for each in generators:
        each.seed(1)
    await checkpoint()
    return [each.random() for each in generators]"""
    await rig.start(source)
    assert await rig.value() == [random.Random(1).random()] * 2


@NIGHTLY
@pytest.mark.skipif(data_package.package_directory() is None, reason="wetware-data is not installed")
async def test_numpy_keeps_a_given_seed_and_repeats_a_fresh_one(tmp_path):
    source = """
async def f():
    import numpy as np
    np.random.seed(1)
    expected = np.random.rand(2).tolist()
    np.random.seed(1)
    got = [np.random.rand()]
    await checkpoint()
    got.append(np.random.rand())
    np.random.seed()
    await app.do([np.random.rand(), np.random.default_rng().random(), str(np.datetime64("now"))])
    await app.gate()
    return got == expected"""
    async with function_node(tmp_path, seconds=600) as rig:
        await rig.start(source, packages=["numpy"])
        await rig.reached(lambda: rig.app.gates[""], seconds=600)
        await rig.interrupt()
        assert (await rig.value(), len(rig.app.calls), await rig.warnings()) == (True, 1, [])


# --- HTTP
READ = """
async def f(url, method):
    import hashlib, urllib.request
    response, digest = urllib.request.urlopen(urllib.request.Request(url, method=method)), hashlib.sha256()
    try:
        while piece := response.read(100_000):
            digest.update(piece)
            if {stops}:
                await app.gate("middle")
    except Exception as error:
        return type(error).__name__
    await app.do(digest.hexdigest())
    await app.gate()
    return "whole"
"""


async def test_response_that_a_crash_has_cut_off_ends_with_an_error(tmp_path):
    async def stream(_request):
        async def pieces():
            yield b"x" * 100_000
            await asyncio.Event().wait()

        return 200, {}, pieces()

    async with WebServer({"/": stream}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(READ.format(stops=True), f"http://{web.at}/", "POST", network=True)
        await rig.reached(lambda: rig.app.gates["middle"])
        await rig.interrupt()
        assert (await rig.value(), len(web.asked)) == ("IncompleteRead", 1)


@pytest.mark.parametrize("changes", [False, pytest.param(True, marks=NIGHTLY)])
async def test_download_that_does_not_fit_is_fetched_again_and_compared(tmp_path, monkeypatch, changes):
    monkeypatch.setattr(journaled_http, "MAX_STORED_DOWNLOAD_BYTES", 50_000)
    monkeypatch.setattr(journaled_http, "PIECE_BYTES", 40_000)
    async with WebServer({"/": os.urandom(300_000)}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(READ.format(stops=False), f"http://{web.at}/", "GET", network=True)
        await rig.reached(lambda: rig.app.gates[""])
        assert sum(len(item.value) for item in await rig.stored("reply/")) < 100_000
        if changes:
            web.answers["/"] = web.answers["/"][:-1] + bytes([web.answers["/"][-1] ^ 1])
        await rig.interrupt()
        result = await rig.functions.wait("f")
        assert (result.ok, len(web.asked), len(rig.app.calls)) == (not changes, 2, 1), result.reason
        assert changes == ("another response to GET 127.0.0.1" in result.stderr)
        assert "addresses in memory" not in result.stderr


POST = """
def post(url, body=b""):
    import urllib.request
    return urllib.request.urlopen(url, body).read().decode()
"""


@pytest.mark.parametrize("then", ["await app.gate()", pytest.param("time.sleep(600)", marks=NIGHTLY)])
async def test_request_that_differs_fails_the_function_and_names_both(tmp_path, then):
    source = f"async def f(url): import time; post(url, b'%d' % unrecorded()); {then}"
    async with WebServer({"/": "paid"}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(UNRECORDED_CLOCK + POST + source, f"http://{web.at}/", network=True)
        await until(rig.replies)
        await rig.reached(lambda: rig.app.gates[""] or "sleep" in then)
        await rig.interrupt()
        reason = str((await rig.functions.wait("f")).reason)
    assert "sends POST 127.0.0.1 with other content where the interrupted attempt sent POST 127" in reason
    assert len(web.asked) == 1


@NIGHTLY
async def test_request_that_differs_before_an_unrecorded_input_is_sent(tmp_path):
    source = """async def f(url):
    import threading
    post(url, b"%d" % unrecorded())
    threading.Thread(target=threading.Event().wait, daemon=True).start()
    await app.gate()"""
    async with WebServer({"/": "paid"}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(UNRECORDED_CLOCK + POST + source, f"http://{web.at}/", network=True)
        await rig.interrupt_at_gate()
        await rig.value()
    assert len(web.asked) == 2


@pytest.mark.parametrize("is_streamed", [False, pytest.param(True, marks=NIGHTLY)])
async def test_large_request_is_sent_once_and_a_streamed_one_ends_the_tape(
    tmp_path, monkeypatch, is_streamed
):
    if is_streamed:
        monkeypatch.setattr("wetware.services.http.proxy.MAX_JOURNALED_BODY_BYTES", 1 << 20)
    source = "async def f(url): post(url, bytes(3 << 20)); await app.gate()"
    async with WebServer({"/": "stored"}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(POST + source, f"http://{web.at}/", network=True)
        await rig.interrupt_at_gate()
        await rig.value()
        assert (len(web.asked), len(await rig.warnings())) == (1, is_streamed)


async def test_sender_is_charged_for_the_buffers_of_a_response(tmp_path, monkeypatch):
    charges, requester = [], journaled_http.JournaledHttp.requester
    monkeypatch.setattr(
        journaled_http.JournaledHttp, "requester", lambda *given: requester(*given[:-1], charges.append)
    )
    async with WebServer({"/": "x" * 500_000}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(
            POST + "async def f(url): post(url); await app.gate()", f"http://{web.at}/", network=True
        )
        await rig.reached(lambda: rig.app.gates[""])
        first, largest = sum(charges), max([len(item.value) for item in await rig.replies()])
        charges.clear()
        await rig.interrupt()
        await rig.value()
    assert first >= sum(charges) > largest


async def test_replay_gets_the_same_tracebacks(tmp_path):
    source = """async def f(url):
    import asyncio, traceback, urllib.request
    texts = []
    try: urllib.request.urlopen(url, b"", timeout=0.05)
    except OSError: texts.append(traceback.format_exc())
    for call in app.fail("x"), app.missing(), asyncio.wait_for(app.slow("y"), 0.05):
        try: await call
        except Exception: texts.append(traceback.format_exc())
    await app.do(texts)
    await app.gate()
    return texts"""

    async def never(_request):
        await asyncio.Event().wait()

    async with WebServer({"/": never}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(source, f"http://{web.at}/", network=True)
        await rig.interrupt_at_gate()
        texts = await rig.value()
    assert texts[0].endswith("TimeoutError: timed out\n")
    assert (len(texts), rig.app.calls.count(texts)) == (4, 1)


ASYNC_POST = """reader, writer = await asyncio.open_connection(*url.split("/")[2].split(":"))
    writer.write(b"POST / HTTP/1.0\\r\\nHost: x\\r\\n\\r\\n")
    paid = (await reader.read()).decode()[-4:]"""


@pytest.mark.parametrize("pay", ["paid = post(url)", pytest.param(ASYNC_POST, id="async", marks=NIGHTLY)])
async def test_cancelled_replay_gets_a_stored_response_that_its_tape_lacks(tmp_path, monkeypatch, pay):
    append = call_journal.CallJournal.append_chunk

    async def append_until_paid(journal, chunk):
        if b"receive" in chunk.result and not lost:
            lost.append(chunk)
            await journal.hold()
        await append(journal, chunk)

    lost = []
    monkeypatch.setattr(call_journal.CallJournal, "append_chunk", append_until_paid)
    source = f"""async def f(url):
    import asyncio
    {pay}
    try: await app.do("ship")
    except asyncio.CancelledError: await app.do(f"refund what was {{paid}}"); raise"""
    async with WebServer({"/": "paid"}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(POST + source, f"http://{web.at}/", network=True)
        await rig.reached(lambda: lost)
        await rig.interrupt(cancel=True)
        await rig.functions.wait("f")
    assert (rig.app.calls, len(web.asked)) == (["refund what was paid"], 1)


TWO_REQUESTS = {
    "async": """async def pay(path):
        reader, writer = await asyncio.open_connection(*url.split("/")[2].split(":"))
        writer.write(b"POST /%b HTTP/1.0\\r\\nHost: x\\r\\n\\r\\n" % path)
        paid.append((await reader.read()).decode()[-4:])
    try: await asyncio.gather(app.gate(), pay(b"slow"), pay(b""))""",
    "blocking": """slow, fast = [http.client.HTTPConnection(url.split("/")[2]) for _ in "ab"]
    try:
        slow.connect(); fast.connect(); slow.request("POST", "/slow"); fast.request("POST", "/")
        for each in fast, slow: paid.append(each.getresponse().read().decode())""",
}
TWO_REQUESTS["call with a timeout"] = TWO_REQUESTS["async"].replace(
    "[-4:])", "[-4:]); await asyncio.wait_for(app.do('book'), 0.1)"
)


@pytest.mark.parametrize(
    "kind", ["call with a timeout", *(pytest.param(each, marks=NIGHTLY) for each in ("async", "blocking"))]
)
async def test_cancelled_replay_sends_nothing_while_it_gets_a_stored_response(tmp_path, monkeypatch, kind):
    append = call_journal.CallJournal.append_chunk

    async def append_until_paid(journal, chunk):
        if b"receive" in chunk.result and not journal.chunks:
            await journal.hold()
        await append(journal, chunk)

    async def slow(_request):
        await rig.app.gate("slow")
        return "late"

    async def fast(_request):
        await until(lambda: rig.app.gates["slow"] and (rig.app.gates[""] or kind == "blocking"))
        return "paid"

    monkeypatch.setattr(call_journal.CallJournal, "append_chunk", append_until_paid)
    source = f"""async def f(url):
    import asyncio, http.client
    paid = []
    {TWO_REQUESTS[kind]}
    except asyncio.CancelledError: await app.do(paid); post(url); raise"""
    async with WebServer({"/": fast, "/slow": slow}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(POST + source, f"http://{web.at}/", network=True)
        await until(rig.replies)
        sent = dict(rig.app.gates)
        await rig.interrupt(cancel=True)
        await rig.functions.wait("f")
    assert (rig.app.gates, rig.app.calls, len(web.asked)) == (sent, [["paid"]], 3)


@NIGHTLY
async def test_request_of_an_interrupted_cleanup_is_sent_again(tmp_path):
    async def refund(_request):
        await rig.app.gate("refund")
        return "done"

    source = f"""async def f(url):
    import asyncio
    try: await app.gate()
    finally:
        {ASYNC_POST.replace("    ", " " * 8)}
        await app.do(paid)"""
    async with WebServer({"/": refund}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(source, f"http://{web.at}/", network=True)
        await rig.reached(lambda: rig.app.gates[""])
        await rig.functions.cancel("f")
        await rig.reached(lambda: rig.app.gates["refund"])
        await rig.interrupt()
        await rig.functions.wait("f")
    assert rig.app.calls == ["done"]


async def test_blocking_crawl_stores_only_small_pages_in_a_half_full_journal(tmp_path, monkeypatch):
    monkeypatch.setattr(call_journal, "MAX_JOURNAL_BYTES", 186_000)
    source = """async def f(url):
    size = sum(len(post(url, None)) for _ in range(12))
    post(url + "small", None)
    return [size, post(url + "gate")]"""

    async def small(_request):
        return os.urandom(50).hex()

    async def gate(_request):
        await rig.app.gate()
        return "passed"

    async with (
        WebServer({"/": "x" * 30_000, "/small": small, "/gate": gate}) as web,
        function_node(tmp_path, http=web.at) as rig,
    ):
        await rig.start(POST + source, f"http://{web.at}/", network=True)
        await rig.interrupt_at_gate()
        assert (await rig.value(), len(web.asked)) == ([12 * 30_000, "passed"], 12 + 9 + 1 + 2)


CLIENTS = {
    "urllib": "import urllib.request; got = [urllib.request.urlopen(url, b'').read().decode() for _ in 'ab']",
    "requests": "import requests; s = requests.Session(); got = [s.post(url, stream=n).text for n in (0, 1)]",
    "httpx": """import asyncio, httpx
    async with httpx.AsyncClient() as client:
        got = [each.text for each in await asyncio.gather(client.post(url), client.post(url))]
        got.append(httpx.post(url).text)
        async with client.stream("POST", url) as response:
            got += [each async for each in response.aiter_text()]""",
    "openai": """import openai
    asked = {"model": "m", "messages": [], "stream": True}
    got = [each.id for each in openai.OpenAI(base_url=url, api_key="k").chat.completions.create(**asked)]
    async with openai.AsyncOpenAI(base_url=url, api_key="k") as client:
        got += [each.id async for each in await client.chat.completions.create(**asked)]""",
}


@pytest.mark.parametrize(
    "client", [pytest.param(name, marks=() if name == "urllib" else pytest.mark.upstream) for name in CLIENTS]
)
async def test_completed_https_request_is_not_sent_again_and_no_secret_is_stored(
    tmp_path, monkeypatch, client
):
    async def events(_request):
        async def pieces():
            for _ in range(3):
                yield b'data: {"id": "%s"}\n\n' % os.urandom(4).hex().encode()
                await asyncio.sleep(0.01)

        return 200, {"Content-Type": "text/event-stream"}, pieces()

    server, _ = certificate(tmp_path, "site.test")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "server.pem"))
    source = f"""async def f(url):
    {CLIENTS[client]}
    import uuid; await app.do([got, str(uuid.uuid4())]); await app.gate(); return got"""
    async with (
        WebServer({"/v1": events, "/v1/chat/completions": events}, server) as web,
        function_node(tmp_path, seconds=600, http=f"site.test={web.at}") as rig,
    ):
        await rig.node.secrets.set("key", "sesame")
        options = {"secret_headers": {"site.test": {"X-Key": "key"}}, "network": True}
        await rig.start(source, "https://site.test/v1", packages=[client][client == "urllib" :], **options)
        await rig.reached(lambda: rig.app.gates[""], seconds=600)
        assert not any(b"sesame" in item.value for item in await rig.stored(""))
        asked = len(web.asked)
        await rig.node.secrets.set("key", "rotated")
        await rig.interrupt()
        assert [await rig.value()] == [got for got, _ in rig.app.calls]
        assert (len(web.asked), web.asked[0].headers["x-key"], await rig.warnings()) == (asked, "sesame", [])


# --- inputs that are not recorded
UNRECORDED = {
    "a thread": "import threading; thread = threading.Thread(); thread.start(); thread.join()",
    "a subprocess": "import subprocess, sys; subprocess.run([sys.executable, '-c', ''], check=True)",
    "a volume": "open('/data/file', 'w').close()",
    "TCP": "import socket; socket.create_connection(('127.0.0.1', port)).close()",
    "handles": "[row async for row in await app.rows()]",
}


@pytest.mark.parametrize(
    "cause", [pytest.param(each, marks=() if each == "a volume" else NIGHTLY) for each in UNRECORDED]
)
async def test_function_is_saved_after_an_input_that_is_not_recorded(tmp_path, cause):
    (tmp_path / "volume").mkdir()
    source = f"""async def f(port):
    {UNRECORDED[cause]}
    import uuid; await app.do(str(uuid.uuid4())); await app.gate()"""
    async with (
        WebServer({}) as web,
        function_node(tmp_path, tcp=web.at, volumes={"data": tmp_path / "volume"}) as rig,
    ):
        await rig.start(source, web.port, network=True, dirs={"/data": "data"})
        await rig.interrupt_at_gate()
        await rig.value()
        [warning] = await rig.warnings()
        assert f"{cause}, so this turn runs at least once" in warning
        assert (len(rig.app.calls), await turns(rig)) == (1 + (cause == "handles"), 2)


async def test_turn_that_cannot_be_saved_after_a_thread_continues_although_it_differs(rig):
    source = """
async def f():
    import threading, uuid
    await app.do(str(uuid.uuid4()))
    threading.Thread(target=threading.Event().wait, daemon=True).start()
    await app.do(str(uuid.uuid4()))
    await app.gate()"""
    await rig.start(source)
    await rig.interrupt_at_gate()
    await rig.value()
    assert len(set(rig.app.calls)) == len(rig.app.calls) == 3
    assert "skipped 1 completed" in (await rig.warnings())[-1]


async def test_function_is_saved_when_its_journal_is_half_full(rig, monkeypatch):
    monkeypatch.setattr(call_journal, "MAX_JOURNAL_ENTRIES", 40)
    await rig.start("async def f(): return len([await app.do('same') for _ in range(45)])")
    assert await rig.value() == len(set(rig.app.keys)) == len(rig.app.keys)
    assert (await turns(rig) >= 3, await rig.warnings()) == (True, [])


# --- retry
SAGAS = {
    "except": "try: await app.fail('flight')\n    except Exception: await app.do('undo'); raise",
    "other error": """try: await app.fail("flight")
    except Exception: await asyncio.gather(app.do("undo")); 1 / 0""",
    "results": """[error] = await asyncio.gather(app.fail("flight"), return_exceptions=True)
    await app.do("undo"); raise error""",
    "sibling": """async def sibling():
        try: await sleep(600)
        finally: await app.do("undo")
    async with asyncio.TaskGroup() as group:
        group.create_task(sibling()); group.create_task(app.fail("flight"))""",
}


@pytest.mark.parametrize(
    "saga", [pytest.param(each, marks=() if each in ("except", "results") else NIGHTLY) for each in SAGAS]
)
async def test_retry_is_refused_after_a_compensation_unless_it_is_forced(rig, saga):
    await rig.start(f"async def f():\n    import asyncio\n    {SAGAS[saga]}")
    assert not (await rig.functions.wait("f")).ok
    assert not (await rig.functions.details("f")).can_retry
    with pytest.raises(LocalError, match=r"it called app\.do while it handled its error.*`restart`"):
        await rig.functions.retry("f")
    await rig.functions.retry("f", force=True)
    await rig.reached(lambda: rig.app.calls.count("flight") == 2)


LIMITED = """
limit = __import__("asyncio").Semaphore()
async def limited(method):
    async with limit: await method("flight")
"""
FAILURES = {
    "loop": """for _ in range(3):
        try: return await app.fail("flight", 3)
        except Exception as error: last = error
    raise last""",
    "gather": "await asyncio.gather(app.do('hotel'), limited(app.fail), limited(app.do))",
    "group": """async with asyncio.TaskGroup() as group:
        for each in app.do("hotel"), limited(app.fail), limited(app.do): group.create_task(each)""",
}


@pytest.mark.parametrize(
    "failure", [pytest.param(each, marks=() if each == "gather" else NIGHTLY) for each in FAILURES]
)
async def test_ordinary_failure_can_be_retried(rig, failure):
    await rig.start(f"{LIMITED}async def f():\n    import asyncio\n    {FAILURES[failure]}")
    assert not (await rig.functions.wait("f")).ok
    await rig.functions.retry("f")
    await rig.value()


async def test_retry_keeps_random_values_after_responses_with_other_headers_and_chunks(tmp_path):
    source = f"""async def f(url):
    import asyncio, urllib.request, uuid
    post(url); await app.do(str(uuid.uuid4()), 0)
    urllib.request.urlopen(url, b"").close(); await app.do(str(uuid.uuid4()), 0)
    {ASYNC_POST}
    await app.do(str(uuid.uuid4()), 0)
    await app.fail("once")"""

    async def pay(_request):
        async def pieces():
            for piece in b"pa", b"id":
                await asyncio.sleep(0.02)
                yield piece

        return 200, {"X-Request": os.urandom(8).hex()}, pieces() if "once" in rig.app.calls else b"paid"

    async with WebServer({"/": pay}) as web, function_node(tmp_path, http=web.at) as rig:
        await rig.start(POST + source, f"http://{web.at}/", network=True)
        assert not (await rig.functions.wait("f")).ok
        await rig.functions.retry("f")
        await rig.value()
    assert rig.app.calls == rig.app.calls[:4] * 2
    assert len(set(rig.app.calls)) == 4


async def test_retry_keeps_the_seed_and_the_clock_but_needs_force_without_a_record(rig):
    source = """
async def f():
    import asyncio, shutil, time, uuid
    asyncio.get_running_loop().time()
    open("report", "w").close()
    shutil.copy2("report", "copy")
    time.process_time(), time.clock_gettime(time.CLOCK_REALTIME)
    try:
        await app.fail("handled", 9, True)
    except ValueError:
        await app.let_go()
    return await app.fail(f"{uuid.uuid4()} {time.time()}", 2)"""
    await rig.start(source)
    assert not (await rig.functions.wait("f")).ok
    await rig.functions.retry("f")
    assert not (await rig.functions.wait("f")).ok
    await rig.records.delete(
        *[item.key for item in await rig.stored("early/") if item.key.endswith("/undone")]
    )
    with pytest.raises(LocalError, match="nothing says whether"):
        await rig.functions.retry("f")
    await rig.functions.retry("f", force=True)
    assert await rig.value() == "done"
    assert rig.app.keys == rig.app.keys[:2] * 3
    await until(lambda: rig.stored("reply/"), lambda items: not items)
