"""Random histories of kept sandboxes on real nodes, compared with `sandbox_model.py`.

A seed shuffles a fixed list of steps, so none is left to chance. A failed test prints its steps.
"""

import asyncio
import contextlib
import copy
import random
import textwrap
from collections import Counter

import pytest
from faulty_nodes import FaultyNodes, retried
from guests_fixtures import NEEDS_PYTHON_GUESTS
from sandbox_model import OBSERVE, ROOTS, Model, random_content

from wetware.admin.kv_status import read_status
from wetware.errors import BrokenError
from wetware.kept.records import NoSandboxError, SandboxBusyError, StateLostError

pytestmark = [
    NEEDS_PYTHON_GUESTS,
    pytest.mark.slow,
    pytest.mark.timeout(1800),
    pytest.mark.usefixtures("real_timers"),
    pytest.mark.search,
]

ISOLATIONS = "shared", "process"
WEEK_SECONDS = 7 * 86400
SIZES = 0, 1, 100, 5000, 70_000, 300_000
LOG = "/work/log"
SLEEPER = ["python", "-c", "import time; time.sleep(1e6)"]
BACKGROUND = {
    "daemon": "threading.Thread(target=threading.Event().wait, args=[1e6], daemon=True).start()",
    "thread": "threading.Thread(target=threading.Event().wait).start()",
    "subprocess": f"subprocess.Popen({SLEEPER})",
}
PRELUDE = """
import os, random, subprocess, threading
def write(path, content):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, 'wb') as file:
        file.write(content)
"""
CHANGES = Counter(write=3, upload=2, edit=3, append=2, rename=2, remove=1, write_many=1, assign=4)
LIFECYCLE = Counter(start_work=5, time_out=2, exit=1, save=2, pause=2, expire=2, interrupt=1, fork=2, check=2)
RARE = Counter(create=1, write_large=1, restart_all=1, back_up=1)
FAULTS = Counter(kill_node=1, freeze_node=1, cut_node=1, shift_clock=1, restart_node=1)
SHORT_USE = CHANGES + Counter(LIFECYCLE.keys()) + Counter(restart_all=1, back_up=1)
SHORT_FAULTS = Counter(write=3, assign=2, save=2, pause=1, kill_node=1, cut_node=1)


class History:
    """Applies each step to a sandbox and to its model."""

    def __init__(self, nodes, seed):
        self.nodes, self.seed, self.rng = nodes, seed, random.Random(seed)
        self.models, self.backup = [], None

    async def play(self, steps):
        await self.nodes.start(*self.nodes.numbers)
        for isolation in ISOLATIONS:
            template = self.nodes.fleet.folder / "template.toml"
            template.write_text(f'accounts = "all"\nisolation = "{isolation}"')
            await self.nodes.ww("template", "set", isolation, template)
            for on_timeout in "pause", "kill":
                self.models.append(await self.new_model(isolation, on_timeout))
        for number, step in enumerate(self.rng.sample(list(steps.elements()), steps.total())):
            self.rng = random.Random(f"{self.seed} {number}")  # a loss must not shift all later choices
            model = self.rng.choice(self.models)
            print(number, step, model.id, f"on node {model.node}", *model.work, *model.at_risk)
            await getattr(self, step)(model)
        await self.check_all()
        if steps["back_up"]:
            await self.restore()

    # --- requests
    def box(self, model):
        return self.nodes.remote[model.node].sandboxes[model.id]

    async def request(self, model, call):
        """Make an idempotent request, and collect its notices. Only a cluster may need further attempts."""

        async def attempt():
            box = self.box(model)
            try:
                result = await call(box)
            except StateLostError as loss:
                model.notices += loss.notice
                result = await call(box)
            model.notices += box.notice
            return result

        return await retried(attempt, BrokenError if len(self.nodes.numbers) > 1 else ())

    async def run(self, model, source):
        key = self.rng.getrandbits(64)
        once = f"if globals().get('done') != {key}:\n{textwrap.indent(source, ' ')}\ndone = {key}"
        result = await self.request(model, lambda box: box.run(PRELUDE + once))
        if not result.ok:
            await self.check(model)  # a loss would be the better explanation
        assert result.ok, result.stderr

    async def wait_for(self, model, condition):
        async with asyncio.timeout(300):
            while not condition(await self.request(model, lambda box: box.info())):  # noqa: ASYNC110 - no event
                await asyncio.sleep(0.1)

    async def check(self, model):
        result = await self.request(model, lambda box: box.run(OBSERVE))
        assert result.ok, result.stderr
        files, variables = result.value
        if partial := model.check(files, variables):
            found = dict.fromkeys(partial)
            for path in partial & files.keys():
                found[path] = await self.request(model, lambda box, p=path: box.files.read(p, limit=1 << 30))
            model.change_files(found)

    async def check_all(self):
        listed = await retried(self.nodes.remote[0].sandboxes.list, BrokenError)
        assert {info.id for info in listed} == {model.id for model in self.models}
        for model in self.models:
            await self.check(model)

    async def settle(self, model):
        """Learn the outcome of a possible loss. Checking after every step would leave no sandbox asleep."""
        if model.at_risk:
            await self.check(model)

    # --- changes
    def new_path(self):
        return f"{self.rng.choice(ROOTS)}/{self.rng.choice(['', 'a/', 'a/é b/'])}f{self.rng.randrange(4)}"

    def content(self):
        return random_content(self.rng, self.rng.choice(SIZES))

    async def existing_path(self, model):
        await self.settle(model)
        if not model.files.keys() - {LOG}:
            await self.write(model)
        paths = sorted(model.files.keys() - {LOG})
        return self.rng.choices(paths, [0.01 if "many" in path else 1 for path in paths])[0]

    async def change(self, model, source, changes):
        await self.settle(model)
        await self.run(model, source)
        model.change_files(changes)

    async def write(self, model):
        path, (content, expression) = self.new_path(), self.content()
        source = f"write({path!r}, {expression})"
        in_thread = f"writer = threading.Thread(target=lambda: {source}); writer.start(); writer.join()"
        in_child = f"subprocess.run(['python', '-c', {PRELUDE + source!r}], check=True)"
        await self.change(model, self.rng.choice([source, source, in_thread, in_child]), {path: content})

    async def write_large(self, model):
        content, source = random_content(self.rng, self.rng.randrange(33 << 20, 40 << 20))
        path = f"{ROOTS[1]}/large"
        await self.change(model, f"write({path!r}, {source})", {path: content})

    async def write_many(self, model):
        prefix, count = f"{self.rng.choice(ROOTS)}/many/", self.rng.randrange(50, 200)
        source = f"for n in range({count}): write({prefix!r} + str(n), bytes([n]) * {count})"
        await self.change(model, source, {f"{prefix}{n}": bytes([n]) * count for n in range(count)})

    async def upload(self, model):
        await self.settle(model)
        path, (content, _) = self.new_path(), self.content()
        await self.request(model, lambda box: box.files.write(path, content))
        model.change_files({path: content})

    async def edit(self, model):
        path = await self.existing_path(model)
        old = model.files[path]
        offset, (content, expression) = self.rng.randrange(len(old) + 100), self.content()
        before = old[:offset].ljust(offset, b"\0")
        if content and self.rng.random() < 0.7:
            source = f"with open({path!r}, 'r+b') as file: file.seek({offset}); file.write({expression})"
            await self.change(model, source, {path: before + content + old[offset + len(content) :]})
        else:
            await self.change(model, f"os.truncate({path!r}, {offset})", {path: before})

    async def append(self, model):
        """Write through a file object that stays open across saves and restarts."""
        await self.settle(model)
        content, expression = self.content()
        opening = f"os.makedirs('/work', exist_ok=True); log = globals().get('log') or open({LOG!r}, 'ab')"
        source = f"{opening}; log.write({expression}); log.flush()"
        await self.change(model, source, {LOG: model.files.get(LOG, b"") + content})

    async def rename(self, model):
        old = await self.existing_path(model)
        folder = old.rpartition("/")[0]
        if folder not in ROOTS and self.rng.random() < 0.5:
            old, new = folder, f"{folder}-{self.rng.getrandbits(32)}"
        else:
            new = f"{folder}/f{self.rng.randrange(4)}"
        moved = [path for path in model.files if f"{path}/".startswith(f"{old}/")]
        changes = dict.fromkeys(moved) | {new + path.removeprefix(old): model.files[path] for path in moved}
        await self.change(model, f"os.replace({old!r}, {new!r})", changes)

    async def remove(self, model):
        path = await self.existing_path(model)
        await self.change(model, f"os.remove({path!r})", {path: None})

    async def assign(self, model):
        await self.settle(model)
        name, (content, expression) = f"v_{self.rng.randrange(4)}", self.content()
        await self.run(model, f"{name} = {expression}")
        model.assign(name, content)

    # --- the interpreter
    async def start_work(self, model):
        await self.settle(model)
        if (kind := self.rng.choice([*BACKGROUND, "command"])) in BACKGROUND:
            await self.run(model, BACKGROUND[kind])
        else:
            await self.request(model, lambda box: box.commands.start(SLEEPER))
        model.work.add(kind)

    async def fail(self, model, source, seconds=None):
        await self.settle(model)
        model.at_risk.add("variables")  # on a slow machine, even a sleep is not interrupted in time
        assert not (await self.request(model, lambda box: box.run(source, timeout=seconds))).ok

    async def time_out(self, model):
        await self.fail(model, self.rng.choice(["sum(range(10**15))", SLEEPER[-1]]), seconds=0.1)

    async def exit(self, model):
        await self.fail(model, self.rng.choice(["import os; os._exit(3)", "import os; os.abort()"]))

    async def interrupt(self, model):
        """Drop a request, or pause the sandbox, while its code runs."""
        await self.check(model)
        started = asyncio.Event()
        source = f"print(flush=True); {self.rng.choice(['sum(range(10**15))', SLEEPER[-1]])}"
        running = asyncio.create_task(self.box(model).run(source, on_output=lambda *_: started.set()))
        running.add_done_callback(lambda _: started.set())
        await started.wait()
        model.at_risk.add("variables")
        if self.rng.random() < 0.5:
            await self.request(model, lambda box: box.pause(force=True))
            self.mark_asleep(model)
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        with contextlib.suppress(BrokenError):  # a snippet that waits during a restart is refused
            await self.request(model, lambda box: box.run("pass"))

    # --- saves
    async def saving(self, model, method, **options):
        """Call `save`, `pause` or `fork`, which must refuse running work unless they are forced."""
        if model.work:
            await self.settle(model)
        if not model.work or self.rng.random() < 0.3:
            try:
                result = await self.request(model, lambda box: getattr(box, method)(**options))
            except SandboxBusyError:
                if not model.work:
                    raise
            else:
                assert not model.is_busy, f"{method} did not refuse {model.work}"
                return result
        result = await self.request(model, lambda box: getattr(box, method)(force=True, **options))
        model.end_work()
        return result

    def mark_asleep(self, model):
        model.mark_saved()
        model.work, model.node = set(), self.rng.choice(self.nodes.numbers)

    async def save(self, model):
        await self.saving(model, "save")
        model.mark_saved()

    async def pause(self, model):
        await self.saving(model, "pause")
        self.mark_asleep(model)

    async def expire(self, _):
        model = self.rng.choice([each for each in self.models if each.on_timeout == "pause"])
        await self.request(model, lambda box: box.set_timeout(0.01))
        await self.wait_for(model, lambda info: info.paused and not info.awake)
        await self.request(model, lambda box: box.set_timeout(WEEK_SECONDS))
        self.mark_asleep(model)

    async def fork(self, model):
        """Fork a sandbox, change one of the two, and keep one of them."""
        info = await self.saving(model, "fork", key=str(self.rng.getrandbits(64)))
        child = copy.deepcopy(model)
        child.id, child.work, child.has_ended_work = info.id, set(), False
        child.mark_saved()
        await self.edit(self.rng.choice([model, child]))
        self.models[self.models.index(model)], dropped = self.rng.sample([model, child], 2)
        await self.kill(dropped)

    async def new_model(self, isolation, on_timeout):
        node, key = self.rng.choice(self.nodes.numbers), str(self.rng.getrandbits(64))
        options = {"timeout": WEEK_SECONDS, "on_timeout": on_timeout, "idle": self.rng.choice([0.2, 30, 30])}
        create = self.nodes.remote[node].sandboxes.create
        info = await retried(lambda: create(isolation, key=key, **options), BrokenError)
        return Model(info.id, node, on_timeout)

    async def create(self, model):
        """Replace a sandbox with one that has never been saved."""
        info = await self.request(model, lambda box: box.info())
        self.models[self.models.index(model)] = await self.new_model(info.template, model.on_timeout)
        await self.kill(model)

    async def kill(self, model):
        await self.check(model)
        with contextlib.suppress(NoSandboxError):  # an earlier attempt has succeeded
            await self.request(model, lambda box: box.kill())

    # --- operators
    def models_on(self, node):
        return [model for model in self.models if model.node == node]

    async def restart_all(self, model):
        await self.start_work(model)
        await self.assign(model)
        await self.nodes.stop_all()
        await self.nodes.start(*self.nodes.numbers)
        for each in self.models:
            self.mark_asleep(each)

    async def restart_node(self, model):
        await self.assign(model)
        await self.nodes.stop(model.node)
        await self.nodes.start(model.node)
        for each in self.models_on(model.node):
            self.mark_asleep(each)

    async def back_up(self, model):
        """Take a backup while one sandbox is changed and saved."""
        await self.settle(model)
        path, models = (
            self.nodes.fleet.folder / f"backup{self.rng.getrandbits(32)}",
            copy.deepcopy(self.models),
        )
        twin = models[self.models.index(model)]
        backup = asyncio.create_task(self.nodes.ww("kv", "backup", path))
        while not backup.done():
            content, source = self.content()
            await self.change(model, f"write('/work/steady', {source})", {"/work/steady": content})
            twin.change_files({"/work/steady": content})
            await self.save(model)
            await asyncio.wait([backup], timeout=0.2)
        await backup
        self.backup = path, models

    async def restore(self):
        path, self.models = self.backup
        print("restore")
        await self.nodes.stop_all()
        await self.nodes.start(*self.nodes.numbers, backup=path)
        for model in self.models:
            model.crash()
            model.notices = ""
        await self.check_all()

    # --- faults
    async def outage(self, model, fault, *, is_fatal=False):
        """Let a node lose its lease. Other nodes take over some of its sandboxes; the rest must continue."""
        if len(self.models_on(model.node)) == 1:
            await self.pause(second := self.rng.choice([each for each in self.models if each is not model]))
            second.node = model.node
        node, victims = model.node, self.models_on(model.node)
        for each in victims:
            await self.assign(each)
            await self.write(each)
        async with fault:
            for number, each in enumerate(self.rng.sample(victims, len(victims))):
                each.node = self.rng.choice([other for other in self.nodes.numbers if other != node])
                is_taken = number % 2 == 0
                print("   ", each.id, f"moves to node {each.node}" if is_taken else "stays")
                if is_taken or is_fatal:
                    each.crash()
                if is_taken:
                    await self.write(each)
                else:
                    await self.wait_for(each, lambda info: not info.awake)
                    each.node = node
            await self.check_unreachable(node)
        for each in victims:
            await self.check(each)

    async def check_unreachable(self, node):
        store = self.nodes.remote[(node + 1) % len(self.nodes.numbers)].store
        status = await retried(lambda: read_status(store), BrokenError)
        reachable = {row["peer"] for row in status.nodes if row["reachable"]}
        assert self.nodes.processes[node].peer not in reachable, "the fault has had no effect"

    async def kill_node(self, model):
        await self.outage(model, self.nodes.killed(model.node), is_fatal=True)

    async def freeze_node(self, model):
        await self.outage(model, self.nodes.frozen(model.node))

    async def cut_node(self, model):
        await self.outage(model, self.nodes.faulty(model.node, is_cut=True))

    async def shift_clock(self, model):
        for weeks in self.rng.sample([52, -52], 2):
            async with self.nodes.faulty(model.node, clock_offset=weeks * WEEK_SECONDS):
                for each in self.models:
                    await self.request(each, lambda box: box.set_timeout(WEEK_SECONDS))
                    await self.rng.choice([self.write, self.save, self.pause])(each)
                await asyncio.sleep(2)  # lets the node's periodic tasks see the wrong time
        await self.check_all()


async def play(fleet, count, seed, steps):
    if seed % 2:  # periodic saves then fall between and inside the steps
        fleet.patch("from wetware.sandbox.core import lifecycle; lifecycle.CHECKPOINT_SECONDS = 1.0")
    async with contextlib.aclosing(FaultyNodes(fleet, count)) as nodes:
        await History(nodes, seed).play(sum(steps, Counter()))
    assert not any(b"Traceback" in node.errors for node in fleet.nodes)


@pytest.mark.seeds(range(10))
@pytest.mark.parametrize(
    "steps",
    [
        pytest.param([SHORT_USE], id="short"),
        pytest.param([CHANGES, LIFECYCLE] * 2 + [RARE] * 2, id="medium", marks=pytest.mark.nightly),
        pytest.param([CHANGES, LIFECYCLE] * 4 + [RARE] * 2, id="long", marks=pytest.mark.soak),
    ],
)
async def test_random_use_loses_no_files(fleet, seed, steps):
    await play(fleet, 1, seed, steps)


@pytest.mark.seeds(range(1, 11))
@pytest.mark.parametrize(
    "steps",
    [
        pytest.param([SHORT_FAULTS], id="short"),
        pytest.param([CHANGES, LIFECYCLE, RARE, FAULTS], id="medium", marks=pytest.mark.nightly),
        pytest.param([CHANGES, LIFECYCLE, RARE, FAULTS] * 3, id="long", marks=pytest.mark.soak),
    ],
)
async def test_faults_on_three_nodes_lose_only_unsaved_changes_and_report_them(fleet, seed, steps):
    await play(fleet, 3, seed, steps)
