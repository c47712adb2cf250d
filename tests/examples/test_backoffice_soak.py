"""Runs the back office under a seeded schedule of mishaps, and checks from outside that nothing went wrong.

Nodes, workers, clients and releases each have their own schedule, so their events overlap. The variables
WW_TEST_SOAK_SEED and WW_TEST_SOAK_MINUTES change the long form, and `-s` shows the events and the counts.
The logs of all processes are saved in the test's folder.
"""

import asyncio
import contextlib
import itertools
import json
import os
import random
import re
import sqlite3
import statistics
import time
from collections import Counter, defaultdict
from functools import partial
from pathlib import Path

import pytest
from backoffice_site import API_PORT, PATIENCE, Application, Clients, Nodes, Workers
from guests_fixtures import PYTHON_GUESTS
from http_client import get
from network_namespaces import Network, unavailable_reason
from waiting import until

import wetware
from wetware.cli.approve import cluster_approval_source
from wetware.errors import BrokenError

NO_NETWORK = unavailable_reason()
pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.skipif(bool(NO_NETWORK), reason=NO_NETWORK)]

SEED = os.environ.get("WW_TEST_SOAK_SEED", "1")
MINUTES = float(os.environ.get("WW_TEST_SOAK_MINUTES", "60"))
ENDING_EVENTS = {"restart", "kill", "leave"}
"""These replace a process, and so would hide its leaks. The last 35 minutes of the hour have none."""
REQUEST = re.compile(r"requested (\d+): (\S+)")
SETTLEMENT = re.compile(r"refund (\d+) (.+)")


def is_approved(amount):
    return amount % 3 != 0


class Soak:
    """One run: the application, the people who use it, and what they have seen."""

    def __init__(self, fleet, hosts, stack, client_count):
        self.customers = [f"customer{number}" for number in range(client_count // 3 + 1)]
        self.api = [f"{host.address}:{API_PORT}" for host in hosts]
        self.database = fleet.folder / "bank.db"
        stack.callback(self._save_logs, fleet)
        self.nodes = Nodes(fleet, hosts, stack)
        stack.callback(fleet.close)
        fleet.env["WW_PEERS"] = " ".join(self.nodes.addresses)
        self._node_mishap = asyncio.Lock()
        self.application = Application(fleet, self._node_mishap)
        self.workers = Workers(fleet.env, stack, self.database)
        self.clients = Clients(fleet.env, stack, self.customers, self.api)
        self.client_count = client_count
        self.happened = Counter()
        self.answered = Counter()
        self.followed = defaultdict(list)

    def _save_logs(self, fleet):
        for kind, processes in (
            ("node", fleet.nodes),
            ("worker", self.workers.all),
            ("client", self.clients.all),
        ):
            for number, process in enumerate(processes):
                process.told("")
                lines = [*map(json.dumps, process.events), process.errors.decode()]
                (fleet.folder / f"{kind}{number}.log").write_text("\n".join(lines))

    async def start_cluster(self):
        await asyncio.gather(*map(self.nodes.start, range(3)))
        await self.application.deploy()
        await self.nodes.recover()
        for number in range(2):
            self.workers.start(number)

    async def start_clients(self):
        for number in range(self.client_count):
            self.clients.start(number)
            await self.clients.ready(number)

    def schedules(self):
        """Return the events and the number of targets of each schedule."""
        nodes, workers, clients = self.nodes, self.workers, self.clients
        partitions = [nodes.partition, nodes.partition_from_peers]
        return {
            "node": ([nodes.restart, nodes.kill, nodes.freeze, nodes.full_disk, *partitions], 3),
            "worker": ([workers.restart, workers.kill, workers.freeze], 2),
            "client": ([clients.pause, clients.leave, clients.time_out, clients.burst], self.client_count),
            "release": ([self.application.deploy], 1),
        }

    async def cause(self, kind, event, number, seconds):
        async with self._node_mishap if kind == "node" else contextlib.nullcontext():
            print(f"{time.strftime('%X')} {kind} {number}: {event.__name__}, {seconds} s")
            await event(number, seconds)
            if kind == "node":
                await self.nodes.recover()
        self.happened[f"{kind} {event.__name__}"] += 1

    async def approve(self, client):
        """Be Ada."""
        questions = cluster_approval_source(client)
        while True:
            with contextlib.suppress(BrokenError):
                for question in await questions.list():
                    decision = {"approved": is_approved(int(question.what.split()[1])), "reason": "no"}
                    self.answered[question.what] += await questions.answer(question.id, decision)
            await asyncio.sleep(1)

    async def follow(self, client, customer):
        """Read a customer's history through one stream, which must survive everything."""
        async for event in await client.actors["Customer"][customer].events():
            self.followed[customer].append(tuple(event))


@contextlib.asynccontextmanager
async def soaking(fleet, monkeypatch, client_count):
    """Yield a running back office, and check it after the block."""
    with contextlib.ExitStack() as stack:
        *hosts, office = stack.enter_context(contextlib.closing(Network())).add(4)
        stack.enter_context(office.entered())
        fleet.ww("cluster", "key", "create", code=0)
        fleet.ww("whoami", "--id", code=0)
        monkeypatch.setenv("WW_DATA", fleet.env["WW_DATA"])
        soak = Soak(fleet, hosts, stack, client_count)
        await soak.start_cluster()
        connecting = wetware.connect(soak.nodes.addresses, timeout=PATIENCE)
        async with connecting as client, asyncio.TaskGroup() as tasks:
            people = [tasks.create_task(soak.follow(client, key)) for key in soak.customers]
            people.append(tasks.create_task(soak.approve(client)))
            await soak.start_clients()
            yield soak
            await asyncio.gather(*map(soak.clients.stop, range(client_count)))
            await check(soak, client)
            await asyncio.gather(*map(soak.workers.stop, range(2)))
            for task in people:
                task.cancel()
    for process in [*fleet.nodes, *soak.workers.all, *soak.clients.all]:
        assert b"Traceback" not in process.errors, process.errors.decode()


def outcomes_of(soak, kind):
    """Return what the clients were told, by tag. A killed client's last requests have no known outcome."""
    outcomes = {}
    for process in soak.clients.all:
        for begin, end in itertools.zip_longest(process.told("begin"), process.told("end")):
            if begin["kind"] == kind:
                left = {tag: ["unknown", "the client has left"] for tag in begin["tags"]}
                outcomes |= left if end is None else end["outcomes"]
    return outcomes


def refunds_in(history):
    """Return the amounts of a history's requests by number, and its settlements."""
    amounts = {number: int(found[1]) for number, text in history if (found := REQUEST.fullmatch(text))}
    settled = [(int(found[1]), found[2]) for _, text in history if (found := SETTLEMENT.fullmatch(text))]
    return amounts, settled


async def settled_history(customer):
    async def read():
        return [tuple(event) async for event in await customer.events(follow=False)]

    def unsettled(history):
        amounts, settled = refunds_in(history)
        return sorted(amounts.keys() - dict(settled).keys())

    async def read_unsettled():
        return unsettled(await read())

    await until(read_unsettled, lambda numbers: not numbers, seconds=PATIENCE)
    return await read()


async def check(soak, client):
    places = defaultdict(list)
    due = []
    for key in soak.customers:
        customer = client.actors["Customer"][key]
        history = await settled_history(customer)
        assert [number for number, _ in history] == list(range(1, len(history) + 1))
        await until(soak.followed[key].__len__, len(history).__le__, seconds=PATIENCE)
        assert soak.followed[key] == history
        for number, text in history:
            places[text.split()[-1]].append(number)
        due += check_refunds(key, history, await customer.total())
    with contextlib.closing(sqlite3.connect(soak.database)) as database:
        assert sorted(database.execute("SELECT customer, refund, amount FROM payments")) == sorted(due)
    assert max(soak.answered.values()) == 1

    calls = outcomes_of(soak, "call")
    for tag, (outcome, value) in calls.items():
        possible = {"acknowledged": [[value]], "refused": [[]], "unknown": [[], places[tag][:1]]}
        assert places[tag] in possible[outcome], (tag, outcome, value)
    uploads = outcomes_of(soak, "upload")
    await check_jobs(soak, client, uploads, due)

    durations = sorted(end["seconds"] for process in soak.clients.all for end in process.told("end"))
    print("events:", dict(sorted(soak.happened.items())))
    for name, outcomes in ("calls", calls), ("uploads", uploads):
        print(
            name,
            Counter(kind if kind == "acknowledged" else f"{kind}: {why}" for kind, why in outcomes.values()),
        )
    print(f"{len(soak.answered)} approvals, {len(due)} payments")
    print(f"seconds per step: median {statistics.median(durations):.3f}, longest {durations[-1]:.0f}")
    assert durations[-1] < PATIENCE
    for outcomes in calls, uploads:  # a cluster that refuses everything would lose nothing
        assert sum(outcome == "acknowledged" for outcome, _ in outcomes.values()) > len(outcomes) / 2


def check_refunds(key, history, total):
    """Check that each request has ended once and as it should, and return the payments that are due."""
    amounts, settled = refunds_in(history)
    assert total == sum(amounts.values())
    sums = itertools.accumulate(amounts.values())
    expected = [
        (number, "paid" if so_far <= 100 or is_approved(amount) else "refused: no")
        for (number, amount), so_far in zip(amounts.items(), sums, strict=True)
    ]
    assert sorted(settled) == expected
    return [(key, number, amounts[number]) for number, outcome in expected if outcome == "paid"]


async def check_jobs(soak, client, uploads, payments):
    async def read(path):
        """Return a page, or None if it does not exist yet. One of the nodes has no replica."""
        for address in soak.api:
            with contextlib.suppress(ConnectionRefusedError):
                response = await get(f"http://{address}", path)
                assert response.status in (200, 404), response
                return response.body.decode() if response.status == 200 else None
        return None

    for tag, (outcome, _) in uploads.items():
        if outcome == "acknowledged":
            assert await until(partial(read, f"/uploads/{tag}"), seconds=PATIENCE) == tag.upper()
    await (await client.jobs("reports")).add(["now"])
    total = sum(amount for _, _, amount in payments)
    report = f"{len(payments)} refunds, {total} in total"
    await until(lambda: read("/report"), lambda found: found == report, seconds=PATIENCE)


@pytest.mark.timeout(1800)
async def test_each_mishap_once_loses_and_repeats_nothing(fleet, monkeypatch):
    async def run(kind, events, targets):
        chance = random.Random(kind)
        for event in chance.sample(events, len(events)):
            await asyncio.sleep(chance.uniform(0, 50 / len(events)) if kind != "node" else 0)
            await soak.cause(kind, event, chance.randrange(targets), 6)

    async with soaking(fleet, monkeypatch, client_count=4) as soak, asyncio.TaskGroup() as tasks:
        for kind, schedule in soak.schedules().items():
            tasks.create_task(run(kind, *schedule))


def resources_of(pid):
    """Return the MiB of memory and the descriptors of a process and its descendants."""
    try:
        folder = Path("/proc", str(pid))
        memory = int((folder / "status").read_text().partition("RssAnon:")[2].split()[0]) >> 10
        used = Counter(memory=memory, descriptors=len(list((folder / "fd").iterdir())))
        for children in folder.glob("task/*/children"):
            used += sum(map(resources_of, children.read_text().split()), Counter())
    except OSError, IndexError:  # it has just ended
        return Counter()
    return used


async def check_that_resources_level_off(soak, seconds):
    """Compare the second quarter of a period with its last."""
    samples = defaultdict(list)
    for _ in range(120):
        await asyncio.sleep(seconds / 120)
        # Replicas move between the nodes, so only their sum is steady.
        used = {
            "nodes": sum((resources_of(each.process.pid) for each in soak.nodes.running.values()), Counter())
        }
        for kind, group in ("worker", soak.workers), ("client", soak.clients):
            used |= {
                f"{kind} {number}": resources_of(each.process.pid) for number, each in group.running.items()
            }
        for name, amounts in used.items():
            for resource, amount in amounts.items():
                samples[f"{name} {resource}"].append(amount)
    grown = []
    for name, values in samples.items():
        size = len(values) // 4
        medians = [statistics.median(values[start : start + size]) for start in range(0, 4 * size, size)]
        print(name, medians)
        if medians[3] > 1.2 * medians[1] + 16:
            grown.append(name)
    return grown


@pytest.mark.soak
@pytest.mark.timeout(60 * MINUTES + 1800)
async def test_hour_of_mishaps_loses_repeats_and_leaks_nothing(fleet, monkeypatch):
    mean_pauses = {"node": 15, "worker": 60, "client": 10, "release": 240}

    async def run(kind, events, targets, stop, excluded):
        chance = random.Random(f"{SEED} {kind} {len(excluded)}")
        deck = [
            each for each in itertools.product(events, range(targets)) if each[0].__name__ not in excluded
        ]
        while True:
            for event, number in chance.sample(deck, len(deck)):
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(stop.wait(), chance.uniform(0, 2 * mean_pauses[kind]))
                    return
                # The longest exceeds the time after which a client or a connection counts as silent.
                await soak.cause(kind, event, number, chance.choice([1, 3, 8, 20, 45]))

    @contextlib.asynccontextmanager
    async def mishaps(excluded=()):
        stop = asyncio.Event()
        async with asyncio.TaskGroup() as tasks:
            for kind, schedule in soak.schedules().items():
                tasks.create_task(run(kind, *schedule, stop, excluded))
            yield
            stop.set()

    async with soaking(fleet, monkeypatch, client_count=20) as soak:
        async with mishaps():
            await asyncio.sleep(25 * MINUTES)
        async with mishaps(excluded=ENDING_EVENTS):
            # A new node first fills its log's cache, and its allocators reach the peak of a burst.
            await asyncio.sleep(15 * MINUTES)
            grown = await check_that_resources_level_off(soak, 20 * MINUTES)
    assert grown == []
    warnings = [each["message"] for node in fleet.nodes for each in node.told("warning")]
    assert any("no space left" in each for each in warnings), "no node has met its full disk"
    assert ["unknown", "timed out"] in outcomes_of(soak, "call").values()
