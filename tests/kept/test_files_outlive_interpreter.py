"""If a session's interpreter ends, the next one gets its files."""

import asyncio
from unittest.mock import Mock

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT

import wetware
from wetware.agents.async_session import AsyncSession
from wetware.errors import LimitError
from wetware.sandbox import step_clock
from wetware.sandbox.snapshots.session_store import SessionStore

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
ISOLATIONS = pytest.mark.parametrize("isolation", ["process", "shared"])
LIST = "import os; {name: open(name).read() for name in os.listdir() if os.path.isfile(name)}"
EXIT = "import os; os._exit(3)"


@pytest.fixture(params=["local", "remote"])
async def node(request, tmp_path):
    if request.param == "local":
        async with wetware.Node(blob_dir=tmp_path) as local:
            yield local
    else:
        async with kept_cluster(tmp_path) as cluster:
            yield (await cluster.login("ada", 0)).node


@pytest.mark.usefixtures("real_timers")
@ISOLATIONS
async def test_agent_keeps_its_files_through_a_timeout_and_an_exit(node, isolation):
    async with AsyncSession(
        node, isolation=isolation, files={"a": "0", "b": "0"}, values={"v": 1}
    ) as session:
        await session.run("import os; v = 2; os.remove('a'); open('b', 'w').write('1')")
        await session.with_files(lambda files: files.write("c", "2"))
        for seconds in 0.05, 0.5, 5:  # until the snippet is inside `sum`, it can be interrupted
            if (step := await session.run("sum(range(10**12))", timeout=seconds)).notice:
                break
        assert "with its files, but without its variables" in step.notice
        await session.run(f"open('d', 'w').write('3'); {EXIT}")
        step = await session.run(f"{LIST}, v")
        assert list(step.result.value) == [{"b": "1", "c": "2", "d": "3"}, 1]
        assert (step.notice, step.result.files) == ("", {})


@ISOLATIONS
async def test_named_session_gets_current_files_and_last_variables(node, isolation):
    async with node.interpreter(keep="s", isolation=isolation) as python:
        await python.run(f"open('first', 'w').write('1'); {EXIT}")
    async with node.interpreter(keep="s", isolation=isolation) as python:  # saved before any snippet
        assert "without its variables" in python.notice
    async with node.interpreter(keep="s", isolation=isolation) as python:
        assert python.notice == ""
        await python.run(
            "import os, tempfile; x = 1; nameless = tempfile.TemporaryFile(); nameless.write(b'n')\n"
            "log = open('log', 'ab', 0); same, edited, gone = (open(name, 'w') for name in 'seg')"
        )
    async with node.interpreter(keep="s", isolation=isolation) as python:
        await python.run("x = 2; log.write(b'1'); edited.write('new'); nameless.close(); os.remove('g')")
        await python.run(EXIT)
    async with node.interpreter(keep="s", isolation=isolation) as python:
        assert "variables of its last saved state" in python.notice
        for stale in ("edited", "gone"):
            assert "open it again" in (await python.run(f"{stale}.write('x'); {stale}.flush()")).stderr
        await python.run("log.write(b'2'); same.write('s'); nameless.seek(0)")
        result = await python.run(f"{LIST}, x, nameless.read()")
        assert list(result.value) == [{"first": "1", "log": "12", "s": "s", "e": "new"}, 1, b"n"]


async def refuse_to_store(*_arguments, **_options):
    raise LimitError("the store is full", limit="blobs")


async def test_agent_keeps_files_that_cannot_be_stored(node, monkeypatch):
    async with AsyncSession(node, keep="s") as session:
        await session.define({"double": lambda n: 2 * n})
        with monkeypatch.context() as patch:
            patch.setattr(SessionStore, "_store_and_pin_blob", refuse_to_store)
            assert "with its files" in (await session.run(f"open('a', 'w').write('1'); {EXIT}")).notice
        assert "with its files" in (await session.run(f"open('b', 'w').write(double('2')); {EXIT}")).notice
        step = await session.run(LIST)
        assert (step.result.value, step.notice) == ({"a": "1", "b": "22"}, "")


@ISOLATIONS
async def test_kept_sandbox_keeps_its_files_through_a_kill_and_a_full_store(tmp_path, monkeypatch, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        box = await new_sandbox(await sandboxes_of(cluster), "x = 1")
        await box.save()
        (awake,) = cluster.kept[0].keeper().awake.values()
        assert await awake.owner.changed_files() is None
        running = asyncio.create_task(box.run("x = 2; open('a', 'w').close(); sum(range(10**12))"))
        while await awake.owner.changed_files() is None:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.01)
        awake.place.process.kill()
        await running
        assert "with its files, and the variables" in box.notice
        await box.files.write("b", "2")
        with monkeypatch.context() as patch:
            patch.setattr(SessionStore, "_store_and_pin_blob", refuse_to_store)
            await box.run(EXIT)
            assert "with its files" in box.notice
        await box.run(EXIT)
        assert list((await box.run(f"{LIST}, x")).value) == [{"a": "", "b": "2"}, 1]


async def test_agent_behind_a_leash_keeps_its_files(tmp_path):
    async with (
        kept_cluster(tmp_path, ada=f"{TENANT}\nleash = {{ exec = {{ max_calls = 10000 }} }}") as cluster,
        AsyncSession((await cluster.login("ada", 0)).node) as session,
    ):
        await session.run(f"open('a', 'w').write('1'); {EXIT}")
        assert (await session.run(LIST)).result.value == {"a": "1"}


async def test_sandbox_behind_a_leash_counts_its_grace_in_its_own_time(tmp_path, monkeypatch):
    async with kept_cluster(
        tmp_path, ada=f"{TENANT}\nleash = {{ exec = {{ max_calls = 10000 }} }}"
    ) as cluster:
        await (await sandboxes_of(cluster)).create()
        (awake,) = cluster.kept[0].keeper().awake.values()
        assert awake.owner.running.steps.process is not awake.place.process
        monkeypatch.setattr(step_clock, "own_time_limit", clock := Mock())
        assert awake.owner.running.steps.meter.grace(1) is clock.return_value


@pytest.mark.usefixtures("real_timers")
async def test_agent_keeps_its_files_if_the_next_interpreter_ends_before_it_has_them(node):
    async with AsyncSession(node) as session:
        await session.run(f"open('a', 'w').write('1'); {EXIT}")
        (await session._interpreter()).guest.start_action = {"source": EXIT}
        assert "with its files" in (await session.run("pass")).notice
        assert (await session.run(LIST)).result.value == {"a": "1"}


async def test_agent_is_told_once_which_work_a_save_has_ended(node):
    async with AsyncSession(node, keep="s") as session:
        await session.run("from threading import *; Thread(target=Event().wait, name='one').start()")
    async with AsyncSession(node, keep="s") as session:
        for notice in "Saving the session ended the thread one.", "":
            assert (await session.run("pass")).notice == notice
