"""What a node reads and keeps does not grow with finished work, which still expires and is still counted."""

import asyncio
import math
import random
from collections import Counter
from functools import partial
from types import SimpleNamespace

import pytest
from test_job_rules import simulate, simulated, states

from wetware.kv.core.transaction import Transaction
from wetware.process.reasons import Exited, Killed
from wetware.work import queue_records
from wetware.work.access import NodeAccess
from wetware.work.core.functions import (
    RESULT_RETENTION_SECONDS,
    Function,
    FunctionOutcome,
    State,
)
from wetware.work.core.records import AttemptHistory, Job, QueueConfig, RecordKey, Task
from wetware.work.core.timetable import Timetable
from wetware.work.functions import Functions
from wetware.work.monitor import index as index_module
from wetware.work.monitor import recount
from wetware.work.monitor.follower import IndexFollower
from wetware.work.monitor.index import result_state
from wetware.work.monitor.reports import Query, list_page, overview, work_metrics
from wetware.work.node import function_runner, sweeper
from wetware.work.node.claimer import Claimer
from wetware.work.node.function_runner import FunctionRunner
from wetware.work.results import SUCCESS_PREFIX, pack
from wetware.work.unfinished import unfinished_work

START = 1e9
RESULTS = {
    state: pack(reason, None, begun=1)
    for state, reason in {"done": Exited(0), "failed": Exited(1), "cancelled": Killed()}.items()
}
RUNS = AttemptHistory([[1, "anna", 1.0, 2.0, ""]]).content()
SUSPENDED = Function(turn=1, due=math.inf).content()
HINT = "sweep/work/ada/q/old/"


def write(world, records, prefix="work/ada/"):
    """Write records as a node of 0.5.0 or a restore does: without any hint. None deletes one."""
    puts = {f"\0{prefix}{key}": value for key, value in records.items() if value is not None}
    deletes = tuple(f"\0{prefix}{key}" for key, value in records.items() if value is None)
    world.store.keyspace.commit(Transaction(puts=puts, deletes=deletes))
    world.store._notify_watchers()


def finish_jobs(world, numbers, due=None, state="done", queue="ada/q"):
    for number in numbers:
        records = {f"runs/{number:05}": RUNS, f"done/{number:05}": RESULTS[state]}
        expiry = {} if due is None else {f"old/{number:05}": Task(due=due).content()}
        write(world, records | expiry, f"work/{queue}/")


def fail_functions(world, names, at=START):
    ended, state = FunctionOutcome(RESULTS["failed"], at).content(), State().content()
    for name in names:
        kept = {f"{kind}/{name}": b"" for kind in ("given", "history", "origin", "failed")}
        kept |= {f"answer/{name}/1": b"1", f"early/{name}/id/undone": b"", f"child/{name}/c": b""}
        write(world, kept | {f"state/{name}": state, f"ended/{name}": ended}, "work/ada/functions/")


def stored(world, prefix):
    return len(world.store.keyspace.keys(f"\0{prefix}", "", 10**6))


def count_reads(world):
    """Count the items and the events that the store returns from now on."""
    counts = Counter()

    async def counted(name, method, *arguments, **options):
        response = await method(*arguments, **options)
        counts["events" if name == "events" else "items"] += len(response[0])
        counts["pages"] += name == "page"
        return response

    for name in ("get", "page", "events"):
        setattr(world.store, name, partial(counted, name, getattr(world.store, name)))
    return counts


def function_node(world):
    """Start a node that follows functions, but has no slot to run one."""
    node = Claimer(world.records, "node", [partial(FunctionRunner, session=None, sessions=None, room=-1)])
    world.tasks.append(asyncio.create_task(node.run()))
    return node._runners[0]


def kept_objects(root):
    """Count the elements of the containers that are reachable through the attributes of work's classes."""
    seen, waiting, count = set(), [root], 0
    while waiting:
        if id(each := waiting.pop()) in seen:
            continue
        seen.add(id(each))
        if isinstance(each, dict | list | set):
            count += len(each)
            waiting += each.values() if isinstance(each, dict) else each
        elif type(each).__module__.startswith("wetware.work"):
            waiting += [getattr(each, name) for name in getattr(each, "__slots__", ())]
            waiting += getattr(each, "__dict__", {}).values()
    return count


# --- nodes
def test_start_costs_the_same_however_much_work_has_finished():
    costs = []

    async def scenario(count, world):
        finish_jobs(world, range(count), due=START + 86400)
        fail_functions(world, [f"f{number}" for number in range(count)])
        write(world, {"q/use": QueueConfig("1").content(), "q/job/a": Job(item=0).content()})
        write(world, {"functions/function/f5x": SUSPENDED})
        reads, node, runner = count_reads(world), world.node(), function_node(world)
        await asyncio.sleep(1.5)
        assert (stored(world, "work/ada/q/done/a"), len(runner._function_records)) == (1, 1)
        costs.append((reads["items"], kept_objects([node, runner])))

    for count in (300, 1200):
        simulate(partial(scenario, count))
    assert costs[0] == costs[1]


@simulated
async def test_running_node_keeps_nothing_for_work_that_finishes(world):
    node, runner, kept = world.node(), function_node(world), []
    for first in (0, 100):
        names = [f"f{number}" for number in range(first, first + 100)]
        for name in names:
            write(world, {f"functions/function/{name}": SUSPENDED, f"functions/answer/{name}/2": b"1"})
        await asyncio.sleep(1)
        fail_functions(world, names)
        write(world, {f"functions/function/{name}": None for name in names})
        finish_jobs(world, range(first, first + 100), due=START + 86400)
        await asyncio.sleep(1)
        kept.append(kept_objects([node, runner]))
    assert kept[0] == kept[1]


@simulated
async def test_node_and_monitor_receive_no_other_records(world):
    world.node()
    async with monitor(world):
        await asyncio.sleep(1)
        reads = count_reads(world)
        for key in ("work/ada/q/tail/a", "actor/ada/Chat/state/k", "kept/state/a", "work/ada/q/tail/b") * 2:
            write(world, {key: b"x"}, "")
            await asyncio.sleep(1)
    assert reads["events"] == 2 * 3  # the first change has ended watches that were not counted


@pytest.mark.parametrize("seed", range(5))
def test_exactly_the_records_of_unfinished_work_are_loaded(seed):
    async def scenario(world):
        chance, wanted = random.Random(seed), {}
        names = {"".join(chance.choices("a-0 ~é\U0001f600", k=chance.randint(1, 4))) for _ in range(400)}
        unfinished = chance.sample(sorted(names), [1, 3, 30, 100, 0][seed])
        for name in sorted(names):
            own = {f"functions/{key}": b"" for key in (f"state/{name}", f"answer/{name}/1")}
            queue = f"q{name[0]}"
            write(world, own | {f"{queue}/{kind}/{name}": b"" for kind in ("done", "item", "old", "runs")})
            if name in unfinished:
                wanted |= own | {f"functions/function/{name}": b"", f"{queue}/job/{name}": b""}
            wanted[f"{queue}/use"] = b""
        write(world, wanted)
        kinds = ("use", "job/", "function/", "state/", "answer/")
        found = [item.key async for item in unfinished_work(world.records, kinds, lambda _: None)]
        assert sorted(found) == sorted(f"work/ada/{key}" for key in wanted)

    simulate(scenario)


@pytest.mark.parametrize("order", [1, -1], ids=["write first", "delete first"])
def test_retried_function_gets_the_answers_that_it_kept(order):
    async def scenario(world):
        fail_functions(world, ["f", "f2"])
        runner, place = function_node(world), RecordKey("work/ada/functions/", "function/", "f")
        await asyncio.sleep(1)
        write(world, {"functions/function/f": SUSPENDED, "functions/ended/f": None})
        events = world.store.keyspace._events
        events[-2:] = events[-2:][::order]
        await asyncio.sleep(1)
        assert runner.answers(place, Function())[0] == {"1"}
        assert [*runner._messages] == [place]

    simulate(scenario)


@simulated
async def test_many_small_queues_are_loaded_in_large_pages(world):
    for queue in range(100):
        write(world, {f"q{queue}/{kind}/{n}": b"" for kind in ("done", "runs") for n in range(20)})
    reads = count_reads(world)
    assert [item async for item in unfinished_work(world.records, ("job/",), lambda _: None)] == []
    assert reads["pages"] <= 12


def test_turn_that_a_reload_starts_sees_its_cancellation(monkeypatch):
    seen = []

    class Turn:
        def __init__(self, runner, place, task, _version):
            seen.append(runner.is_cancelled(place, task))

        async def load_records(self):
            await asyncio.Event().wait()

    monkeypatch.setattr(function_runner, "FunctionTurn", Turn)

    async def scenario(world):
        runner = function_node(world)
        await asyncio.sleep(1)
        await runner.claimer._take_lease()
        await asyncio.sleep(1)
        world.store.cut, claimed = True, Function(holder=runner.claimer.mine)
        write(
            world,
            {"function/f": claimed.content(), f"cancel/f/{claimed.instance_id}": b""},
            "work/ada/functions/",
        )
        await asyncio.sleep(0.1)
        world.store.cut = False
        await asyncio.sleep(2)

    simulate(scenario)
    assert seen == [True]


# --- expiry
@pytest.mark.parametrize(
    "hint",
    [None, b"00450", b"removed long ago", b"\xff", b""],
    ids=["none", "stale", "end", "bytes", "empty"],
)
def test_results_expire_whatever_the_hint_says(hint):
    async def scenario(world):
        finish_jobs(world, range(700), due=START + 86400)
        finish_jobs(world, range(0, 700, 100), due=START - 1)
        finish_jobs(world, range(1, 700, 100), due=START + 100)
        write(world, {HINT: hint, "sweep/work/gone/q/old/": hint, "sweep/nonsense": None}, "")
        world.node()
        await asyncio.sleep(60)
        assert stored(world, "work/") == 3 * 693
        await asyncio.sleep(60)
        assert (stored(world, "work/"), stored(world, "sweep/")) == (3 * 686, 0)
        reads, written = count_reads(world), len(world.store.written)
        await asyncio.sleep(600)
        assert (reads["items"], len(world.store.written)) == (0, written)

    simulate(scenario)


@simulated
async def test_nodes_that_restart_often_still_reach_the_last_result(world):
    finish_jobs(world, range(1000), due=START + 86400)
    finish_jobs(world, [999], due=START)
    for _ in range(6):
        world.node()
        await asyncio.sleep(1)
        world.tasks[-1].cancel()
    assert stored(world, "work/ada/q/done/") == 999


@simulated
async def test_search_for_expired_results_is_paced_and_accounts_take_turns(world):
    for queue in "abcde":
        finish_jobs(world, range(600), due=START + 86400, queue=f"bob/{queue}")
    finish_jobs(world, range(600), due=START + 5)
    reads = count_reads(world)
    world.node()
    await asyncio.sleep(4)
    assert reads["items"] < 1500
    await asyncio.sleep(30)
    assert (stored(world, "work/ada/"), stored(world, "work/bob/")) == (0, 3 * 3000)


def fill_other_accounts(world):
    for account in range(30):
        write(world, {f"{account}/q/old/{n}": Task(due=START + 86400).content() for n in range(250)}, "work/")


@simulated
async def test_result_that_is_known_to_be_due_does_not_wait_for_unread_queues(world):
    fill_other_accounts(world)
    finish_jobs(world, [0], due=START)
    world.node()
    await asyncio.sleep(2)
    finish_jobs(world, [1], due=START + 10)
    await asyncio.sleep(15)
    assert stored(world, "work/ada/") == 0


@simulated
async def test_expiry_keeps_up_with_a_busy_queue_while_others_are_searched(world):
    fill_other_accounts(world)
    world.node()
    for second in range(30):
        expiry = Task(due=START + second + 2).content()
        write(world, {f"q/old/{second:02}{n:03}": expiry for n in range(200)})
        await asyncio.sleep(1)
        assert stored(world, "work/ada/") <= 200 * 15


@simulated
async def test_results_of_a_restore_expire_on_a_running_node(world):
    world.node()
    await asyncio.sleep(5)
    world.store.cut = True
    finish_jobs(world, range(50), due=START + 30)
    fail_functions(world, "fg", at=START + 30 - RESULT_RETENTION_SECONDS)
    write(world, {"q/use": QueueConfig("1").content(), "q/job/a": Job(item=0).content()})
    world.store.keyspace._events.clear()  # a restore has no events
    await asyncio.sleep(1)
    world.store.cut = False
    await asyncio.sleep(20)
    assert stored(world, "work/ada/q/done/") == 51
    await asyncio.sleep(20)
    assert (await states(world.queue()), stored(world, "work/ada/functions/")) == ({"a": "done"}, 0)


@simulated
async def test_result_whose_expiry_was_postponed_meanwhile_is_kept(world):
    finish_jobs(world, [1, 2], due=START)
    commit = world.store.commit

    async def postponing(transaction):
        world.store.commit = commit
        write(world, {"q/old/00001": Task(due=START + 100).content()})
        return await commit(transaction)

    world.store.commit = postponing
    world.node()
    await asyncio.sleep(50)
    assert await states(world.queue()) == {"00001": "done"}
    await asyncio.sleep(60)
    assert stored(world, "work/") == 0


@simulated
async def test_only_the_records_of_removed_functions_are_leftovers(world):
    names = [f"f{number}" for number in range(300)]
    fail_functions(world, names)
    write(world, {f"functions/ended/{name}": None for name in names[::50]})
    write(world, {"functions/function/f0": SUSPENDED})
    world.node()
    await asyncio.sleep(90)
    assert stored(world, "work/") == 295 * 9
    write(world, {"functions/ended/f1": None})
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sweeper, "LEFTOVER_DELAY_SECONDS", 100)
        await asyncio.sleep(190)
    assert stored(world, "work/") == 294 * 9


# --- the monitor
class monitor:  # noqa: N801
    def __init__(self, world):
        self.follower = IndexFollower(SimpleNamespace(exists=True, service=world.service))

    async def __aenter__(self):
        await self.follower.index()
        return self

    async def __aexit__(self, *_):
        await self.follower.close()

    async def page(self, kind="jobs", **query):
        return list_page(await self.follower.index(), Query(kind, "ada", "q", **query), START)


@pytest.fixture
def short_list(monkeypatch):
    for module in (index_module, recount):
        monkeypatch.setattr(module, "MAX_LISTED_RESULTS", 20)
        monkeypatch.setattr(module, "SPARE_RESULTS", 0)


def test_states_of_results_are_recognised():
    assert RESULTS["done"].startswith(SUCCESS_PREFIX)
    for state, value in RESULTS.items():
        assert (
            result_state("done/", value) == result_state("ended/", FunctionOutcome(value).content()) == state
        )


@pytest.mark.usefixtures("short_list")
def test_monitor_counts_all_results_but_lists_only_the_latest():
    async def scenario(world):
        write(world, {"q/every/s": Timetable(due=2e9).content(), "q/job/a": Job().content()})
        write(world, {"q/done/s 2027-01-01T00:00:00Z": RESULTS["cancelled"]})
        finish_jobs(world, range(500, 503), state="failed")
        finish_jobs(world, range(99, -1, -1))
        async with monitor(world) as seen:
            page = await seen.page(state="done", sort="-name")
            assert page["counts"] == {"waiting": 1, "running": 0, "done": 100, "failed": 3, "cancelled": 1}
            assert (page["total"], page["counting"], bool(page["latest"])) == (20, False, True)
            assert (page["rows"][0]["name"], page["rows"][0]["node"]) == ("00019", "anna")
            assert (await seen.page("schedules"))["rows"][0]["last"]["state"] == "cancelled"
            index = await seen.follower.index()
            problems = {row["title"]: row["target"] for row in overview(index, None, START)["rows"]}
            assert problems["3 jobs failed in q"] == ("queue", "ada", "q")
            assert (await seen.page("unexpiring"))["rows"][0]["results"] == 104
            write(world, {"q/use": QueueConfig("1", keep=1e6).content()})
            await asyncio.sleep(1)
            assert (await seen.page("unexpiring"))["rows"] == []
            kept = kept_objects(index)
            finish_jobs(world, range(1000, 1100))
            await asyncio.sleep(1)
            assert (kept_objects(index) <= kept, (await seen.page())["counts"]["done"]) == (True, 200)

    simulate(scenario)


def test_request_does_not_wait_for_a_long_count(monkeypatch):
    monkeypatch.setattr(recount, "PROMPT_RESULTS", 10)
    monkeypatch.setattr(recount, "MAX_PAGE_ITEMS", 10)

    async def scenario(world):
        finish_jobs(world, range(1000))
        reads = count_reads(world)
        async with monitor(world) as seen:
            assert ((await seen.page())["counting"], reads["items"] < 100) == (True, True)
            await asyncio.sleep(60)
            page, reads["items"] = await seen.page(), 0
            assert (page["counting"], page["latest"], page["total"]) == (False, None, 1000)
            await asyncio.sleep(600)
            assert reads["items"] == 0

    simulate(scenario)


def test_long_count_does_not_hide_the_failures_of_other_accounts(monkeypatch):
    monkeypatch.setattr(recount, "PROMPT_RESULTS", 10)
    monkeypatch.setattr(recount, "MAX_PAGE_ITEMS", 10)

    async def scenario(world):
        finish_jobs(world, range(1000))
        finish_jobs(world, range(15), state="failed", queue="bob/q")
        async with monitor(world) as seen:
            await asyncio.sleep(1)
            index = await seen.follower.index()

            def metric(name):
                return next(each.value for each in work_metrics(index, START) if each.name == name)

            assert len(index.accounts["bob"]["q"].jobs.entries) == 15
            assert metric("cluster_problems")["failed_jobs"] == 1
            assert metric("cluster_jobs") == {"waiting": 0, "running": 0}
            await asyncio.sleep(60)
            assert (metric("cluster_jobs")["done"], metric("cluster_jobs")["failed"]) == (1000, 15)

    simulate(scenario)


@pytest.mark.usefixtures("short_list")
def test_list_is_filled_up_only_after_its_spare_results_are_gone(monkeypatch):
    for module in (index_module, recount):
        monkeypatch.setattr(module, "SPARE_RESULTS", 4)

    async def scenario(world):
        finish_jobs(world, range(100))
        async with monitor(world) as seen:
            reads = count_reads(world)
            for removed, listed, pages in (range(96, 100), 20, 0), ([95], 24, 1):
                write(world, {f"q/done/{number:05}": None for number in removed})
                await asyncio.sleep(60)
                assert ((await seen.page())["total"], reads["pages"]) == (listed, pages)

    simulate(scenario)


@pytest.mark.usefixtures("short_list")
@pytest.mark.parametrize("seed", range(6))
def test_counts_and_list_are_exact_after_changes_during_counts(monkeypatch, seed):
    monkeypatch.setattr(recount, "MAX_PAGE_ITEMS", 5)
    monkeypatch.setattr("wetware.work.monitor.follower.RECOUNT_INTERVAL_SECONDS", 0.1)
    monkeypatch.setattr("wetware.work.monitor.follower.RECOUNT_REST_FACTOR", 0)
    chance, jobs = random.Random(seed), {}

    def change(world):
        key = str(chance.randrange(80))
        before = jobs.pop(key, None)
        if before == "waiting" or (before is None and chance.random() < 0.8):
            jobs[key] = chance.choice([*RESULTS][: 1 + seed % 3])
            write(world, {f"q/done/{key}": RESULTS[jobs[key]], f"q/job/{key}": None})
        elif chance.random() < 0.5:
            jobs[key] = "waiting"
            write(world, {f"q/job/{key}": Job().content(), f"q/done/{key}": None})
        else:
            write(world, {f"q/done/{key}": None})

    async def keep_changing(world):
        for _ in range(200):
            change(world)
            await asyncio.sleep(chance.uniform(0, 0.03))

    async def scenario(world):
        for _ in range(100):
            change(world)
        changing = asyncio.create_task(keep_changing(world))
        async with monitor(world) as seen:
            await changing
            await asyncio.sleep(10)
            assert +Counter((await seen.page())["counts"]) == Counter(jobs.values())
            entries = (await seen.follower.index()).accounts["ada"]["q"].jobs.entries
            listed = {key for key, entry in entries.items() if entry.state != "waiting"}
            assert listed == {*[key for key, state in jobs.items() if state != "waiting"][-20:]}

    simulate(scenario)


# --- clients
@simulated
async def test_states_are_yielded_before_all_are_read(world):
    finish_jobs(world, range(2100))
    fail_functions(world, [f"f{number}" for number in range(1100)])
    reads, jobs = count_reads(world), world.queue()
    for listing, count in (
        (jobs.states(), 2100),
        (Functions(NodeAccess(world.service, None)).states(), 1100),
    ):
        reads.clear()
        await anext(listing)
        assert reads["items"] <= 1250
        assert len([each async for each in listing]) == count - 1


def test_results_that_were_not_kept_are_read_again_in_order(monkeypatch):
    monkeypatch.setattr(queue_records, "MAX_KEPT_RESULT_BYTES", 0)

    async def scenario(world):
        finish_jobs(world, range(599, -1, -1))
        jobs, found = world.queue(), []
        async for result in jobs.results():
            found.append((int(result.key), len(result.attempts)))
            if len(found) == 1:
                await jobs.remove("00001")
                finish_jobs(world, [2])
        assert found == [(number, 1) for number in (*range(599, 2, -1), 0, 2)]

    simulate(scenario)
