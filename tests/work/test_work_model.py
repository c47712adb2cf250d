"""A stateful property test of the public API of durable work, on a simulated store in virtual time.

One account makes valid and invalid calls. After each call, every listing must match a model, and the work of
a second account must still run.
"""

import asyncio
import datetime as dt
import random
from collections import Counter
from functools import partial
from types import SimpleNamespace

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test
from simulated_store import SimulatedStore
from virtual_time import VirtualTimeLoop

import wetware.capnp.rpc.vat  # noqa: F401 - it turns servers into capabilities
from wetware.errors import LimitError, LocalError
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.pool.core.placement import Candidate
from wetware.process.reasons import Exited, Killed
from wetware.sandbox.result import Result
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.work import functions as functions_module
from wetware.work import jobs as jobs_module
from wetware.work.access import NodeAccess, list_queues_and_services
from wetware.work.functions import Functions
from wetware.work.jobs import Jobs
from wetware.work.node import (
    claimer,
    function_runner,
    function_turn,
    function_turn_records,
    job_runner,
    replica_runner,
    task_runner,
    timer_runners,
)
from wetware.work.node.secret_store import SecretStore
from wetware.work.secrets import Secrets
from wetware.work.services import Service, services

pytestmark = pytest.mark.search

SOURCE = "async def echo(argument): return await expect()"
SETTLE_SECONDS = 20


def choice(valid, invalid):
    """Draw an argument together with whether it is valid. Most are."""
    return st.sampled_from(
        [(each, True) for each in valid] * 2 * len(invalid) + [(each, False) for each in invalid]
    )


KEYS = choice(["a", "a/b", "ü", "x" * 900], ["x" * 2000, "", "\ud800", 3, None])
NAMES = choice(["a", "b.c"], ["a/b", "x" * 300, "\0", 3])
PRIORITIES = choice([0, -1], [1.5, None, "x", float("nan"), 10**400])
COUNTS = choice([1, 2], [-1, 1.5, "2", 10**400])
PERIODS = choice(["1w", dt.timedelta(days=3)], [0.1, -1, "soon", 1e15, float("nan"), []])
SECRETS = choice(["one", "ü"], [b"x", "\0", "x" * 70_000, None])


def result(value=None, code=0, stderr=b""):
    return Result(stdout_bytes=b"", stderr_bytes=stderr, reason=Exited(code), value=value)


class Session:
    """A durable function that returns the answer to its first wait."""

    def __init__(self, *_arguments):
        self.outcome = None

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_error):
        pass

    async def kill(self, _reason):
        pass

    async def prepare(self, _source):
        pass

    async def import_built_ins(self, _names):
        pass

    async def save_provisionally(self, *_arguments):
        return BlobCid.of(b"state")

    async def run(self, source, *, values, timeout):  # noqa: ASYNC109 - the signature of `Interpreter.run`
        if source == function_turn.RESULT_SNIPPET:
            return self.outcome
        if source == function_turn.CANCEL_SNIPPET:
            self.outcome = result(code=1, stderr=b"CancelledError")
        elif "1" in values.get("__answers", {}):
            self.outcome = result(values["__answers"]["1"].plain)
        waits = {"until": None, "asks": {"1": ["", ""]}, "rests": True, "stays": [], "lines": []}
        return result(waits if self.outcome is None else {"done": True})


class Replica:
    site, address = None, "2@node"

    def __init__(self, running, entry):
        self.running, self.entry = running, entry
        self.killed = asyncio.Event()
        running.append(entry)

    async def monitor(self):
        await self.killed.wait()
        return Killed()

    async def kill(self):
        if self.entry is not None:
            self.running.remove(self.entry)
        self.entry = None
        self.killed.set()


class MemoryBlobs(dict):
    async def put(self, content, *, pin):
        self[str(BlobCid.of(content))] = content
        return BlobCid.of(content)

    async def fetch(self, cid):
        pass

    async def read(self, cid):
        return self[cid]


async def nothing(*_arguments):
    return {}, {}


class Work(RuleBasedStateMachine):
    """Counts its valid and invalid calls in `calls`."""

    def __init__(self, calls):
        super().__init__()
        self.calls = calls
        self.runner, self.patch = asyncio.Runner(loop_factory=VirtualTimeLoop), pytest.MonkeyPatch()
        self.running, self.checks = [], 0
        self.jobs, self.schedules, self.services, self.functions, self.secrets = {}, {}, {}, {}, {}
        self.runner.run(self.start())

    async def start(self):
        loop, blobs = asyncio.get_running_loop(), MemoryBlobs()
        self.store = SimulatedStore(random.Random(0), trouble=0)
        service = StoreService(lambda: self.store)
        service.keep = nothing

        async def run_job(_node, _use, _options, item, *_):
            return result(code=item)

        async def spawn(program, options, _purpose):
            return Replica(self.running, (options.env["WW_SERVICE"], program.content))

        modules = (
            function_runner,
            function_turn,
            function_turn_records,
            job_runner,
            replica_runner,
            task_runner,
            timer_runners,
            claimer,
        )
        for module in (*modules, jobs_module, functions_module):
            self.patch.setattr(module, "time", SimpleNamespace(time=lambda: 1e9 + loop.time()))
        self.patch.setattr(job_runner, "_run", run_job)
        self.patch.setattr(function_turn, "Session", Session)
        self.patch.setattr(function_turn, "AccountSpawner", lambda *_: None)
        self.patch.setattr(SecretStore, "_blobs_of", lambda *_: blobs)
        node = SimpleNamespace(spawn_with=spawn, must_reuse_workers=False)
        kinds = [
            partial(job_runner.JobRunner, session=lambda _: node),
            partial(replica_runner.ReplicaRunner, session=lambda _: node, me=lambda: Candidate("node")),
            partial(
                function_runner.FunctionRunner,
                session=lambda _: node,
                sessions=SimpleNamespace(release=nothing),
            ),
            timer_runners.ScheduleRunner,
        ]
        self.claimer = asyncio.create_task(claimer.Claimer(InternalRecords(service), "node", kinds).run())
        service.home = "bob/1"
        bob = NodeAccess(service, None)
        self.bobs_queue = Jobs(bob, "q")
        await self.bobs_queue.use("1")
        await Service(bob, "bobs").run(b"bob")
        service.home = "ada/1"
        self.access = NodeAccess(service, None)
        self.queue, self.durable = Jobs(self.access, "q"), Functions(self.access)
        self.secret_store = SecretStore(service, None, nothing)
        self.vault = Secrets.at(self.secret_store.for_account("ada"))
        await self.queue.use("1")

    def teardown(self):
        self.runner.close()
        self.patch.undo()

    def call(self, make, *, valid=True, idempotent=False):
        """Make a call, and let the node catch up. An invalid call must raise, and write nothing."""
        self.calls["valid" if valid else "invalid"] += 1

        async def run():
            writes = len(self.store.written)
            if not valid:
                with pytest.raises((LocalError, LimitError)):
                    await make()
                assert len(self.store.written) == writes
                return None
            outcome = await make()
            await asyncio.sleep(SETTLE_SECONDS)
            if idempotent:
                writes = len(self.store.written)
                await make()
                assert len(self.store.written) == writes
            return outcome

        return self.runner.run(run())

    @rule(attempts=COUNTS, concurrency=COUNTS)
    def use(self, attempts, concurrency):
        use = partial(self.queue.use, "1", max_attempts=attempts[0], concurrency=concurrency[0])
        self.call(use, valid=attempts[1] and concurrency[1], idempotent=True)

    @rule(key=KEYS, priority=PRIORITIES, state=st.sampled_from(["waiting", "done", "failed"]))
    def add(self, key, priority, state):
        valid, item, delay = key[1] and priority[1], int(state == "failed"), "1w" if state == "waiting" else 0
        added = self.call(
            partial(self.queue.add, {key[0]: item}, priority=priority[0], delay=delay), valid=valid
        )
        if valid:
            assert added == (key[0] not in self.jobs)
            self.jobs.setdefault(key[0], (state, item))

    @rule(key=KEYS.filter(lambda key: key[1]), method=st.sampled_from(["cancel", "retry", "remove"]))
    def change_job(self, key, method):
        count = self.call(partial(getattr(self.queue, method), key[0]))
        state, item = self.jobs.get(key[0], (None, None))
        if method == "remove":
            self.jobs.pop(key[0], None)
            return
        assert count == (state == {"cancel": "waiting", "retry": "failed"}[method])
        if count:
            self.jobs[key[0]] = ("failed" if method == "cancel" or item else "done", item)

    @rule(key=KEYS, every=PERIODS, item=st.integers(0, 1))
    def schedule(self, key, every, item):
        valid = key[1] and every[1]
        self.call(partial(self.queue.schedule, key[0], item, every=every[0]), valid=valid, idempotent=True)
        if valid:
            self.schedules[key[0]] = item

    @rule(key=KEYS.filter(lambda key: key[1]))
    def unschedule(self, key):
        self.call(partial(self.queue.unschedule, key[0]))
        self.schedules.pop(key[0], None)

    @rule()
    def clear_queue(self):
        self.call(self.queue.clear)
        self.call(partial(self.queue.use, "1"))
        self.jobs, self.schedules = {}, {}

    @rule(name=NAMES, replicas=COUNTS, program=st.sampled_from([b"one", b"two"]), surge=st.integers(0, 1))
    def run_service(self, name, replicas, program, surge):
        def run():
            return Service(self.access, name[0]).run(program, replicas=replicas[0], max_surge=surge)

        self.call(run, valid=name[1] and replicas[1], idempotent=True)
        if name[1] and replicas[1]:
            self.services[name[0]] = (program, replicas[0])

    @rule(name=NAMES, replicas=COUNTS)
    def scale_service(self, name, replicas):
        valid = name[0] in self.services and replicas[1]
        self.call(lambda: Service(self.access, name[0]).scale(replicas[0]), valid=valid, idempotent=True)
        if valid:
            self.services[name[0]] = (self.services[name[0]][0], replicas[0])

    @rule(name=NAMES)
    def remove_service(self, name):
        self.call(lambda: Service(self.access, name[0]).remove(), valid=name[0] in self.services)
        self.services.pop(name[0], None)

    @rule(name=NAMES, argument=choice([1, 2], [object()]), early=st.booleans())
    def start_function(self, name, argument, early):
        known = self.functions.get(name[0])
        valid = name[1] and argument[1] and (known is None or known[0] == argument[0])
        early = early and known is None

        async def start():
            await self.durable.start(SOURCE, argument[0], name=name[0])
            if early:
                await self.durable.answer(f"{name[0]}/1", "early")

        self.call(start, valid=valid, idempotent=not early)
        if valid and known is None:
            self.functions[name[0]] = (
                (argument[0], "done", "early") if early else (argument[0], "waiting", None)
            )

    @rule(name=NAMES, wait=choice(["1"], ["0", "x", ""]), answer=choice([None, "yes"], [object()]))
    def answer_function(self, name, wait, answer):
        argument, state, _ = self.functions.get(name[0], (None, None, None))
        valid = state == "waiting" and wait[1] and answer[1]
        self.call(partial(self.durable.answer, f"{name[0]}/{wait[0]}", answer[0]), valid=valid)
        if valid:
            self.functions[name[0]] = (argument, "done", answer[0])

    @rule(name=NAMES)
    def cancel_function(self, name):
        argument, state, _ = self.functions.get(name[0], (None, None, None))
        assert bool(self.call(partial(self.durable.cancel, name[0]), valid=name[1])) == (state == "waiting")
        if state == "waiting":
            assert self.runner.run(self.durable.result(name[0])).reason == Killed()
            self.functions[name[0]] = (argument, "failed", None)

    @rule(name=NAMES)
    def remove_function(self, name):
        self.call(partial(self.durable.remove, name[0]), valid=name[1])
        self.functions.pop(name[0], None)

    @rule(name=NAMES, value=SECRETS)
    def set_secret(self, name, value):
        self.call(partial(self.vault.set, name[0], value[0]), valid=name[1] and value[1])
        if name[1] and value[1]:
            self.secrets[name[0]] = value[0]

    @rule(name=NAMES)
    def remove_secret(self, name):
        self.call(partial(self.vault.remove, name[0]), valid=name[1])
        self.secrets.pop(name[0], None)

    @invariant()
    def listings_match_the_model(self):
        self.runner.run(self.compare())

    async def compare(self):
        jobs = [(job.key, job.state) async for job in self.queue.states()]
        assert sorted(jobs) == sorted((key, state) for key, (state, _) in self.jobs.items())
        assert {key: each.item for key, each in (await self.queue.schedules()).items()} == self.schedules
        ready = {each.name: each.ready for each in await services(self.access)}
        assert ready == {name: count for name, (_, count) in self.services.items()}
        assert set((await self.access.call_with_record_store(list_queues_and_services))[0]) <= {
            "q",
            "functions",
        }
        functions = {}
        async for each in self.durable.states():
            done = await self.durable.result(each.name)
            functions[each.name] = (each.state, done and done.value)
        assert functions == {name: known[1:] for name, known in self.functions.items()}
        names = await self.vault.names()
        assert {name: await self.secret_store.value("ada", name) for name in names} == self.secrets
        self.checks += 1
        await self.bobs_queue.add({str(self.checks): 0})
        await asyncio.sleep(1)
        assert (await self.bobs_queue.result(str(self.checks))).ok
        replicas = [(name, program) for name, (program, count) in self.services.items() for _ in range(count)]
        assert sorted(self.running) == sorted([("bobs", b"bob"), *replicas])


@pytest.mark.slow
@pytest.mark.parametrize("examples", [5, pytest.param(300, marks=pytest.mark.soak)])
def test_random_api_calls_behave_like_the_reference_model_and_block_no_other_work(examples):
    fixed = examples <= 10  # only the long run explores new examples
    options = settings(max_examples=examples, stateful_step_count=30, deadline=None, derandomize=fixed)
    calls = Counter()
    run_state_machine_as_test(lambda: Work(calls), settings=options)
    assert min(calls["valid"], calls["invalid"]) >= examples, calls
