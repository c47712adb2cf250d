"""The recipes of the guides on jobs, durable functions, workers, services, secrets, the store and access."""

import contextlib
import json
import re
import sqlite3
import textwrap

import pytest
from guests_fixtures import PYTHON_GUESTS
from manual_pages import blocks_at
from waiting import block_until

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

WEBHOOK_SERVER = """
from http.server import BaseHTTPRequestHandler, HTTPServer

statuses = {"/busy": [429, 200], "/gone": [404, 200]}

class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        print("key", self.headers["Idempotency-Key"])
        self.send_response(statuses[self.path].pop(0))
        self.send_header("Retry-After", "0")
        self.end_headers()

server = HTTPServer(("127.0.0.1", 8080), Handler)
print("listening")
server.serve_forever()
"""


def joined(*parts):
    """Return one program of blocks, and of the statements that check their effects."""
    return "\n".join(textwrap.dedent(getattr(part, "code", part)) for part in parts)


def type_first_commands(reader, page):
    reader.sh(blocks_at(page)[0].commands)


def start_program(reader, name, program):
    reader.write(name, program)
    return reader.start(f"exec python {name}")


@pytest.mark.recipe(
    "guides/jobs.md#run-background-jobs",
    "guides/jobs.md#add-jobs-and-read-their-results",
    "guides/jobs.md#call-your-application",
    "guides/jobs.md#control-the-order-and-the-rate",
    "guides/jobs.md#run-jobs-on-a-schedule",
    "guides/jobs.md#add-jobs-from-a-sandbox",
)
def test_jobs_run_once_per_key_in_groups_on_schedules_and_from_a_sandbox(reader, blocks):
    type_first_commands(reader, "guides/jobs.md")
    worker = """
        import wetware

        class Shop:
            def welcome(self, address):
                return f"welcome, {address}"

        wetware.BlockingClient().provide("cluster/shop", Shop())
        """
    start_program(reader, "worker.py", worker)
    checks = """
        assert len(done.attempts) == 3 and "Traceback" in done.stderr
        assert jobs.result("ada").value == 3
        assert [jobs.result(key).value for key in batch] == [2, 1]
        assert jobs.result("unknown", wait="1h") is None
        assert [each.value for each in welcomes.results()] == ["welcome, ada@example.org"]

        attempts = {each.key: each.attempts[0] for each in texts.results() if each.ok}
        assert len(attempts) == 4
        earlier, later = sorted([attempts["ada/1"], attempts["ada/2"]], key=lambda each: each.started)
        assert earlier.ended <= later.started

        assert sorted(jobs.schedules()) == ["hourly", "nightly"]
        jobs.schedule("hourly", "some text", every="1s")
        scheduled = next(each for each in jobs.results(follow=True) if each.key.startswith("hourly 2"))
        assert scheduled.value == 2
        jobs.unschedule("hourly")

        jobs.use(count_words)
        assert jobs.retry() == 1
        assert len(jobs.result("cleo", wait="1h").attempts) == 1
        jobs.remove("ada")
        assert jobs.add({"ada": "again"}) == 1
        """
    first, second, added, failure, batch, from_sandbox = reader.python(joined(*blocks, checks)).splitlines()
    assert ({first, second}, added, batch, from_sandbox) == ({"ada 3", "bob 1"}, "1", "3", "3")
    assert failure.startswith("False exited with code 1: AttributeError: ")


@pytest.mark.recipe("guides/jobs.md#retry-failed-jobs")
def test_job_retries_when_the_server_says_so_and_gives_up_on_a_missing_customer(reader, blocks):
    reader.allow_index()
    reader.sh("ww start --detach --data node1 --http 127.0.0.1:8080")
    server = start_program(reader, "server.py", WEBHOOK_SERVER)
    server.wait_for("listening")
    checks = """
        webhooks.add({name: {"url": f"http://127.0.0.1:8080/{name}"} for name in ("busy", "gone")})
        results = {each.key: each for each in webhooks.results()}
        assert (results["busy"].ok, results["busy"].begun) == (True, 2), results
        assert (results["gone"].ok, results["gone"].begun) == (False, 1), results
        assert "no such customer" in results["gone"].attempts[-1].error
        """
    reader.python(joined("import wetware\nclient = wetware.BlockingClient()", blocks[0], checks))
    assert sorted(re.findall(r"(?m)^key (.*)", server.output)) == ["busy", "busy", "gone"]


def wait_for_request(reader, text):
    """Return the id of the request for approval that has this text."""

    def ids():
        questions = json.loads(reader.sh("ww approve --json"))["questions"]
        return [each["id"] for each in questions if text in each["what"]]

    return block_until(ids)[0]


def answer_request(reader, text, answer):
    reader.sh(f"ww approve {wait_for_request(reader, text)} {answer}")


@pytest.mark.recipe("guides/functions.md")
def test_functions_wait_for_answers_and_approvals_and_a_successor_gets_the_fix(reader, blocks):
    first, refund, worker_block, subscribe, bill = blocks
    type_first_commands(reader, "guides/functions.md")
    worker = start_program(reader, "worker.py", worker_block.code)
    more = """
        functions, granted = client.functions, {"shop": "cluster/shop"}
        functions.start(refund, "order 18", 400, name="may", capabilities=granted)
        assert functions.start(onboard, "Ada", name="ada") == "ada"
        assert functions.result("ada").value == "Ada chose gold"
        calls = lambda: functions.start(onboard, "Bob", name="ada"), lambda: functions.answer("ada/1", 1)
        for call in calls:
            try:
                call()
            except wetware.LocalError:
                print("refused")
        """
    assert reader.python(joined(first, refund, bill, more)) == "Ada chose gold\nrefused\nrefused\n"
    worker.wait_for("charged Ada for month 1")
    for order in "order 17", "order 18":
        wait_for_request(reader, order)
    assert "paid" not in worker.output
    answer_request(reader, "order 17", "yes")
    answer_request(reader, "order 18", "no 'not returned'")

    # The printed loop, with an answer in place of its 30 days.
    loop = bill.code.partition("\n\n\n")[0].replace('sleep("30 days")', "expect()")
    program = f"""
        import time
        import wetware

        functions, granted = wetware.BlockingClient().functions, {{"shop": "cluster/shop"}}
        print(functions.wait("april").value, functions.wait("may").value, sep="; ")
        assert functions.cancel("bill-ada") == 1

        functions.register({loop!r}, capabilities=granted)
        functions.start("bill", "Bob", 1, name="bill-bob")
        while not functions.state("bill-bob").asks:
            time.sleep(0.05)
        fix = "async def bill(customer, month):\\n    await shop.charge(customer, month)\\n    return 'fixed'"
        functions.register(fix, capabilities=granted)
        functions.answer("bill-bob/1")
        print(functions.wait("bill-bob").value)
        """
    assert reader.python(program) == "paid; refused: not returned\nfixed\n"
    effects = [
        "charged Ada for month 1",
        "paid order 17",
        "charged Bob for month 1",
        "charged Bob for month 2",
    ]
    assert worker.output.splitlines() == effects

    connecting = "import wetware\nclient = wetware.BlockingClient()"
    assert reader.python(joined(connecting, subscribe, 'print(client.functions.wait("eve").ok)')) == "True\n"
    worker.wait_for("charged Eve for month")


def payments(reader):
    with contextlib.closing(sqlite3.connect(reader.folder / "shop.db")) as db:
        return sorted(name for (name,) in db.execute("SELECT name FROM payments"))


@pytest.mark.recipe("guides/workers.md")
def test_worker_drops_repeated_calls_and_no_others(reader, blocks):
    type_first_commands(reader, "guides/workers.md")
    worker = start_program(reader, "worker.py", blocks[0].code)
    more = """
        import asyncio

        async def pay_twice_and_fail_once(order):
            from wetware.guest import job

            await shop.pay(order)
            await shop.pay(order)
            assert job.current().attempt > 1

        async def pay_and_fail(order):
            await shop.pay(order)
            raise ValueError

        client, granted = wetware.BlockingClient(), {"shop": "cluster/shop"}
        jobs.remove("order 17")
        jobs.add(["order 17"])
        assert jobs.result("order 17", wait="1h").ok

        jobs.use(pay_twice_and_fail_once, capabilities=granted, max_attempts=2, backoff=0.1)
        jobs.add(["attempts"])
        assert jobs.result("attempts", wait="1h").begun == 2

        jobs.use(pay_and_fail, capabilities=granted)
        jobs.add(["retried job"])
        assert not jobs.result("retried job", wait="1h").ok
        assert jobs.retry("retried job") == 1
        assert not jobs.result("retried job", wait="1h").ok

        for name in ("retry", "restart"):
            client.functions.start(pay_and_fail, name, name=name, capabilities=granted)
            assert not client.functions.wait(name).ok
            getattr(client.functions, name)(name)
            assert not client.functions.wait(name).ok

        async def call_without_a_key():
            async with wetware.connect() as client:
                web = await client.service("payer")
                await web.run("payer.py", capabilities=granted)

        asyncio.run(call_without_a_key())
        """
    payer = """
        import asyncio
        from wetware.guest import granted

        async def main():
            for _ in range(2):
                await granted("shop").pay("service")
            await asyncio.sleep(3600)

        asyncio.run(main())
        """
    reader.write("payer.py", payer)
    assert reader.python(joined(blocks[1], more)) == "True\n"
    twice = ["attempts", "order 17", "restart", "service"]
    block_until(lambda: payments(reader).count("service") == 2)
    assert payments(reader) == sorted([*twice, *twice, "retried job", "retry"])
    worker.process.terminate()
    worker.finish()


@pytest.mark.recipe("guides/workers.md#run-your-applications-code-in-a-worker")
def test_function_that_loses_its_node_pays_once(reader, blocks):
    node = reader.start("exec ww start --data node1")
    reader.sh("until ww kv put started yes 2> /dev/null; do sleep 0.1; done")
    start_program(reader, "worker.py", blocks[0].code)
    program = """
        import wetware

        async def pay():
            import asyncio

            await shop.pay("order 17")
            await state.put("paid", "again" if await state.get("paid") else "once")
            while not await state.get("go"):
                await asyncio.sleep(0.1)  # too short for a suspension

        client = wetware.BlockingClient()
        granted = {"shop": "cluster/shop", "state": client.store.narrowed("app/")}
        client.functions.start(pay, name="pay", capabilities=granted)
        next(iter(client.store.watch("app/paid", since=1)))
        """
    reader.python(program)
    node.kill()
    reader.sh("ww start --detach --data node1; ww kv put app/go yes")
    assert reader.sh("ww function show pay --wait > /dev/null; ww kv get app/paid").strip() == "once"
    assert payments(reader) == ["order 17"]


@pytest.mark.recipe("guides/services.md")
def test_service_answers_at_each_printed_address(reader, blocks):
    reader.write("app.py", re.search(r"(?s)<<'END'\n(.*?)END", blocks_at("guides/services.md")[0].code)[1])
    reader.sh("ww start --detach --data node1 --serve '127.0.0.1:*'")
    addresses = reader.python(blocks[0].code).split()
    assert len(set(addresses)) == 2
    program = f"""
        from urllib.request import ProxyHandler, build_opener

        for address in {addresses}:
            url = "http://" + address.removeprefix("http://")
            with build_opener(ProxyHandler({{}})).open(url) as response:
                print(response.read().decode(), end="")
        """
    assert reader.python(program) == "hello\nhello\n"


@pytest.mark.recipe("guides/secrets.md")
def test_job_gets_the_secret_in_its_environment(reader, blocks):
    type_first_commands(reader, "guides/secrets.md")
    assert reader.python(blocks[0].code) == "7\n"


@pytest.mark.recipe("guides/store.md")
def test_store_is_written_and_watched_and_leases_and_locks_end_with_their_blocks(reader, blocks):
    program, lease, lock = blocks
    type_first_commands(reader, "guides/store.md")
    assert reader.python(program.code) == "['colour', 'size']\n"
    frame = """
        import asyncio
        import wetware

        class other_service:
            async def write(value, fencing_token):
                print(fencing_token)

        async def main():
            async with wetware.connect() as client:
                store = client.store
                since = await store.revision()
                BLOCK
                changes = aiter(store.watch("workers/", since=since))
                assert [(await anext(changes))[1] for _ in range(2)] == [b"10.0.0.1", None]
                for _ in range(2):
                    BLOCK
                assert (await store.get("plan")).value == b"b"
                assert await store.get("leader") is None

        asyncio.run(main())
        """
    first, second = map(int, reader.python(lock.inside(lease.inside(frame))).split())
    assert first < second


@pytest.mark.recipe("guides/access.md")
def test_client_with_another_key_sees_none_of_the_first_accounts_queues(reader, blocks):
    reader.write("count.py", "item")
    reader.sh("ww start --detach --data node1; ww job use mine count.py")
    peer, queues = reader.python(blocks[0].code).splitlines()
    assert peer.startswith("12D3KooW")
    assert peer != reader.sh("ww whoami --id").strip()
    assert queues == "[]"
