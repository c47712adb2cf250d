"""A retried job or message makes no change twice, and gets no stale refusal."""

import asyncio
import contextlib
import time

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from waiting import until

from wetware.durable_actors.core import turn
from wetware.durable_actors.node.hosts import Hosts
from wetware.guest import granted, keyed

pytestmark = [pytest.mark.slow, NEEDS_PYTHON_GUESTS]

PRELUDE = """
import asyncio, time
from wetware.guest import job

attempt = job.current().attempt
hall = halls[item]

def fail_at_first():
    if attempt == 1:
        raise ConnectionError("the mail server is away")

"""


class Hall:
    def __init__(self):
        self.seats = []
        self.is_open = False

    def book(self, who, at=None):
        if who == "nobody":
            return False
        self.seats.append(who)
        return True

    def release(self, who):
        self.seats.remove(who)

    def open(self):
        self.is_open = True

    def allow(self):
        return self.is_open

    @keyed.read_only
    def read(self):
        return self.seats

    async def ask(self, key, method, *arguments):
        return await getattr(keyed.actor(key), method)(*arguments)

    async def book_and_undo(self, key):
        await keyed.actor(key).book("ada")
        try:
            if not await keyed.actor(key).allow():
                raise ConnectionError("the payment service is away")
        except ConnectionError:
            await keyed.actor(key).release("ada")
            raise

    async def try_to_book(self, key):
        with contextlib.suppress(RuntimeError):
            await keyed.actor("trip").book_and_undo(key)
        await keyed.actor(key).book_if_open("ada")

    async def book_through_a_trip(self, key):
        await keyed.actor("trip").book_and_undo(key)

    async def book_and_leave_a_task(self, key):
        async def hold():
            try:
                await asyncio.sleep(600)
            except asyncio.CancelledError:
                await keyed.actor(key).release("ada")
                raise

        await keyed.actor(key).book("ada")
        if not await keyed.actor(key).allow():
            asyncio.create_task(hold())  # noqa: RUF006 - the mistake that is tested
            await asyncio.sleep(0)

    async def book_with_the_time(self, key):
        await keyed.actor(key).book("ada", time.time())
        if not await keyed.actor(key).allow():
            raise ConnectionError("the payment service is away")

    async def book_if_open(self, who):
        if who == "ada" and not self.is_open:
            raise ConnectionError("the payment service is away")
        self.seats.append(who)

    async def book_all(self, key):
        errors = []
        for who in "ada", "bob":
            try:
                await keyed.actor(key).book_if_open(who)
            except Exception as error:  # noqa: BLE001 - it is raised below
                errors.append(error)
        if errors:
            raise RuntimeError(f"{len(errors)} bookings have failed")

    async def book_and_enter(self, key):
        await keyed.actor(key).book("ada")
        await granted("count")()
        if not await keyed.actor(key).allow():
            raise RuntimeError("not yet")
        self.seats.append("entered")

    def post(self, method, key):
        keyed.send(getattr(self, method), key)
        keyed.send(self.book, "next")


SUCCEEDING = {
    "identical calls": (
        "await hall.book('ada')\nawait hall.book('ada')\nfail_at_first()\nawait hall.book('bob')",
        ["ada", "ada", "bob"],
    ),
    "a call after a refused one": (
        "await hall.book('nobody') or await hall.book('ada')\nfail_at_first()",
        ["ada"],
    ),
    "omitted after a read": (
        (
            "for who in 'ada', 'bob':\n"
            "    if who not in await hall.read():\n"
            "        await hall.book(who)\n"
            "        fail_at_first()"
        ),
        ["ada", "bob"],
    ),
    "reordered": (
        (
            "async def book(who, delay):\n"
            "    await asyncio.sleep(delay)\n"
            "    await asyncio.wait_for(hall.book(who), 600)\n"
            "    fail_at_first()\n"
            "delays = (0, 600) if attempt == 1 else (0.3, 0)\n"
            "await asyncio.gather(*map(book, ['ada', 'bob'], delays))\n"
            "if attempt == 2:\n"
            "    raise ConnectionError('the withheld call has the same id in the third attempt')"
        ),
        ["ada", "bob"],
    ),
    "an exception that was survived": (
        (
            "await hall.book('ada')\n"
            "try:\n"
            "    raise KeyError\n"
            "except KeyError:\n"
            "    await hall.book('bob')\n"
            "fail_at_first()"
        ),
        ["ada", "bob"],
    ),
    "a first change in the handler": (
        "try:\n    fail_at_first()\nfinally:\n    await hall.book('ada')\n    await hall.book('bob')",
        ["ada", "bob"],
    ),
    "no change in the handler": (
        "await hall.book('ada')\ntry:\n    fail_at_first()\nfinally:\n    await hall.book('nobody')",
        ["ada"],
    ),
    "an old answer before a change": (
        (
            "if not await hall.allow():\n"
            "    await hall.book('ada')\n"
            "    await hall.open()\n"
            "else:\n"
            "    await hall.book('bob')\n"
            "fail_at_first()"
        ),
        ["ada"],
    ),
}
DIVERGING = {
    "direct": "await hall.book('ada', time.time())",
    "with a timeout": "await asyncio.wait_for(hall.book('ada', time.time()), 600)",
    "after an old answer": "await hall.allow()\nawait hall.book('ada', time.time())",
    "beside a read": "await asyncio.gather(hall.book('ada', time.time()), hall.read())",
    "through a turn": "await halls['agent'].ask(item, 'book', 'ada', time.time())",
}
UNDOING = {
    "except": "try:\n    fail_at_first()\nexcept OSError:\n    await hall.release('ada')\n    raise",
    "finally": "try:\n    fail_at_first()\nfinally:\n    if attempt == 1:\n        await hall.release('ada')",
    "in a task": (
        "try:\n"
        "    fail_at_first()\n"
        "except OSError:\n"
        "    await asyncio.gather(hall.release('ada'))\n"
        "    raise RuntimeError('the mail server is away') from None"
    ),
    "in a thread": (
        "from concurrent.futures import ThreadPoolExecutor\n"
        "def work():\n"
        "    try:\n"
        "        fail_at_first()\n"
        "    finally:\n"
        "        asyncio.run(hall.release('ada'))\n"
        "await asyncio.wrap_future(ThreadPoolExecutor().submit(work))"
    ),
    "job.retry": (
        "try:\n"
        "    fail_at_first()\n"
        "except OSError as error:\n"
        "    await hall.release('ada')\n"
        "    job.retry(0, error)"
    ),
    "a cancelled sibling": (
        "async def hold():\n"
        "    try:\n"
        "        await asyncio.sleep(600)\n"
        "    finally:\n"
        "        await hall.release('ada')\n"
        "async with asyncio.TaskGroup() as group:\n"
        "    group.create_task(hold())\n"
        "    await asyncio.sleep(0)\n"
        "    fail_at_first()"
    ),
}


async def run_job(cluster, halls, name, source, **options):
    jobs = await cluster.client.jobs(name)
    options = {"max_attempts": 3, "backoff": 0, "limits": {"deadline": "10m"}} | options
    await jobs.use(source if callable(source) else PRELUDE + source, capabilities={"halls": halls}, **options)
    await jobs.add([name])
    return jobs, await jobs.result(name, wait="10m")


async def held_records(cluster):
    records, _ = await cluster.nodes[0].features.actors.hosts.records("").page("actor/")
    return [key for key in records if "/held/" in key]


@pytest.mark.parametrize("cluster", [2], indirect=True)
async def test_retry_may_repeat_omit_and_reorder_its_calls(cluster):
    halls = await cluster.client.actors.register(Hall, replicas=2)
    for name, (source, seats) in SUCCEEDING.items():
        _, result = await run_job(cluster, halls, name, source)
        assert (result.ok, result.begun > 1, await halls[name].read()) == (True, True, seats), (name, result)


async def test_successful_job_leaves_no_receipt(cluster, monkeypatch):
    monkeypatch.setattr(Hosts, "_sweep_regularly", lambda _: asyncio.sleep(0))
    halls = await cluster.client.actors.register(Hall)
    source = "await hall.book('ada')\nawait hall.ask('other', 'book', 'bob')\nfail_at_first()"
    assert (await run_job(cluster, halls, "a", source))[1].ok
    hosts = cluster.nodes[0].features.actors.hosts
    left = await until(lambda: held_records(cluster), lambda left: len(left) <= 3)
    await hosts.sweep(*hosts.classes.values(), held=True)  # for the nested call, which no retry has repeated
    assert (len(left), await held_records(cluster)) == (3, [])


async def test_successful_job_leaves_no_receipt_even_if_it_has_more_than_it_remembers(cluster, monkeypatch):
    monkeypatch.setattr(Hosts, "_sweep_regularly", lambda _: asyncio.sleep(0))
    monkeypatch.setattr("wetware.durable_actors.node.attempt.MAX_SPENT_RECEIPTS", 4)
    halls = await cluster.client.actors.register(Hall)
    source = "for who in ['ada', 'nobody'] * 5:\n    await hall.book(who)"
    assert (await run_job(cluster, halls, "a", source))[1].ok
    await until(lambda: held_records(cluster), lambda left: not left)


@pytest.mark.parametrize("call", ["hall.allow()", "halls['agent'].ask(item, 'allow')"])
async def test_retry_gets_no_stale_refusal(cluster, call):
    halls = await cluster.client.actors.register(Hall)
    jobs, result = await run_job(cluster, halls, "a", f"await hall.book('ada')\nassert await {call}")
    assert (result.ok, result.begun) == (False, 3)
    await halls["a"].open()
    await jobs.retry("a")
    assert (await jobs.result("a", wait="10m")).ok
    assert await halls["a"].read() == ["ada"]


@pytest.mark.parametrize("cluster", [2], indirect=True)
async def test_retry_with_other_arguments_fails_and_names_both_calls(cluster):
    halls = await cluster.client.actors.register(Hall, replicas=2)
    for name, source in DIVERGING.items():
        _, result = await run_job(cluster, halls, name, f"{source}\nfail_at_first()")
        assert (result.ok, result.begun, await halls[name].read()) == (False, 2, ["ada"]), (name, result)
        error = result.attempts[-1].error
        assert error.startswith("not retried, because it has called Hall["), error
        assert "`fresh_attempts`" in error
        assert result.stderr.rpartition("LocalError")[2].count("'ada', 1") == 2, result.stderr
        assert "('agent'" not in result.stderr, "the key is not an argument"
        assert "wetware/" not in result.stderr


async def test_job_that_may_have_undone_its_work_runs_again_only_as_a_new_run(cluster):
    halls = await cluster.client.actors.register(Hall)
    for name, source in UNDOING.items():
        _, result = await run_job(cluster, halls, name, f"await hall.book('ada')\n{source}")
        assert (result.ok, result.begun, await halls[name].read()) == (False, 1, []), (name, result)
        assert "release may have undone book" in result.attempts[-1].error
        assert "the mail server is away" in result.stderr

    jobs, result = await run_job(cluster, halls, "a", "await halls['agent'].book_and_undo(item)")
    assert (result.ok, result.begun) == (False, 1)
    await halls["a"].open()
    await jobs.retry("a")
    result = await jobs.result("a", wait="10m")
    assert (result.ok, result.begun, await halls["a"].read()) == (False, 1, [])
    await jobs.retry("a", fresh=True)
    assert (await jobs.result("a", wait="10m")).ok
    assert await halls["a"].read() == ["ada"]


async def test_program_file_that_may_have_undone_its_work_is_not_retried(cluster, tmp_path):
    halls = await cluster.client.actors.register(Hall)
    (tmp_path / "job.py").write_text(
        "import asyncio\n"
        "from wetware.guest import granted\n"
        "async def main():\n"
        "    await granted('halls')['a'].book('ada')\n"
        "    try:\n"
        "        raise OSError\n"
        "    finally:\n"
        "        await granted('halls')['a'].release('ada')\n"
        "asyncio.run(main())\n"
    )
    jobs = await cluster.client.jobs("files")
    await jobs.use(tmp_path / "job.py", capabilities={"halls": halls}, max_attempts=2, backoff=0)
    await jobs.add(["a"])
    assert "may have undone" in (await jobs.result("a", wait="10m")).attempts[0].error


async def test_fresh_attempts_take_effect_again(cluster):
    halls = await cluster.client.actors.register(Hall)
    source = f"await hall.book('ada')\n{UNDOING['except']}"
    _, result = await run_job(cluster, halls, "a", source, fresh_attempts=True)
    assert (result.ok, result.begun, await halls["a"].read()) == (True, 2, ["ada"])


async def test_retried_message_gets_no_stale_refusal(node, monkeypatch):
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 0.001)
    monkeypatch.setattr(turn, "MAX_RETRY_SECONDS", 0.01)
    attempts = []

    async def count():
        attempts.append(None)

    halls = await node.actors.register(Hall, capabilities={"count": count})
    await halls["agent"].post("book_and_enter", "a")
    await until(lambda: len(attempts) > 2)
    await halls["a"].open()
    assert await until(halls["agent"].read, lambda seats: len(seats) == 2) == ["entered", "next"]
    assert await halls["a"].read() == ["ada"]


async def test_message_that_collects_its_errors_does_not_hold_its_successors_for_ever(node, monkeypatch):
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 0.001)
    halls = await node.actors.register(Hall)
    await halls["agent"].post("book_all", "a")
    assert await until(halls["agent"].read) == ["next"]
    assert [each.has_failed async for each in halls.messages()] == [True]
    assert await halls["a"].read() == ["bob"]


async def test_undone_call_ends_a_message_only_if_its_error_does(node, monkeypatch):
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 0.001)
    monkeypatch.setattr(turn, "MAX_RETRY_SECONDS", 0.01)
    halls = await node.actors.register(Hall)

    async def failing():
        return [each async for each in halls.messages(failed=True)]

    await halls["agent"].post("try_to_book", "a")
    assert [each.has_failed for each in await until(failing)] == [False]
    await halls["a"].open()
    assert await until(halls["agent"].read) == ["next"]
    assert await halls["a"].read() == ["ada"]

    await halls["agent"].post("book_through_a_trip", "b")
    (message,) = await until(failing)
    assert (message.has_failed, message.attempts) == (True, 1)
    assert "book_and_undo cannot be repeated" in message.error


@pytest.mark.parametrize(
    ("method", "reason", "seats"),
    [
        ("book_and_undo", "release may have undone book", []),
        ("book_and_leave_a_task", "release may have undone book", []),
        ("book_with_the_time", "with other arguments", ["ada"]),
    ],
)
async def test_message_whose_retry_would_be_wrong_is_kept_until_a_fresh_one(
    node, monkeypatch, method, reason, seats
):
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 0.001)
    halls = await node.actors.register(Hall)

    async def failed():
        return [each async for each in halls.messages() if each.has_failed]

    await halls["agent"].post(method, "a")
    assert await until(halls["agent"].read) == ["next"]
    await halls["a"].open()
    for text in reason, reason.replace("release", "an earlier attempt"):
        (message,) = await until(failed)
        assert text in message.error
        assert await halls["a"].read() == seats
        assert await halls.retry() == 1
    await until(failed)
    assert await halls.retry(fresh=True) == 1
    assert await until(halls["a"].read, lambda found: found != seats) == [*seats, "ada"]
