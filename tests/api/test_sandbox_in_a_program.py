"""How `Sandbox` and `BlockingClient` fit into the program that uses them."""

import asyncio
import gc
import inspect
import secrets
import sqlite3
import subprocess
import sys
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster
from node_fleet import environment
from waiting import until

import wetware
from wetware import AsyncSandbox, Sandbox
from wetware.api import blocking_client, handles
from wetware.api import sandbox as blocking_sandbox
from wetware.errors import ClosedError, LocalError
from wetware.kept.records import NoSandboxError
from wetware.sandbox.files import Files

pytestmark = PYTHON_GUESTS


def output_of(source, folder):
    command = [sys.executable, "-c", f"from wetware import Sandbox\n{textwrap.dedent(source)}"]
    done = subprocess.run(command, env=environment(folder), capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.mark.parametrize(
    ("derived", "original", "left_out"),
    [
        (Sandbox, AsyncSandbox, {"id", "files", "commands"}),  # attributes of each object
        (blocking_sandbox.BlockingFiles, Files, set()),
        (blocking_sandbox.BlockingCommands, handles.AsyncCommands, set()),
        (blocking_sandbox.BlockingCommand, handles.AsyncCommand, set()),
        (blocking_client.BlockingJobs, wetware.Jobs, {"capability", "name", "warn", "warn_if_waiting"}),
        (blocking_client.BlockingFunctions, wetware.Functions, {"capability"}),
        (blocking_client.BlockingStore, wetware.Store, {"capability", "scope", "lease", "lock", "narrowed"}),
    ],
)
def test_blocking_form_has_every_method_with_the_same_parameters(derived, original, left_out):
    def parameters(kind, name):
        return [
            (each.name, each.default) for each in inspect.signature(getattr(kind, name)).parameters.values()
        ]

    for name in {each for each in dir(original) if not each.startswith("_")} - left_out:
        assert parameters(derived, name) == parameters(original, name)


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"template": "t", "http": ["a.example"], "packages": ["x"]}, "cannot take http, packages"),
        ({"id": "0" * 20, "name": "n"}, "cannot take name"),
        ({"expires": "1h"}, "needs `name`"),
        ({"name": ""}, "name is empty"),
        ({"cluster": ""}, "invalid cluster"),
        ({"timeout": 5}, "pass it to `run`"),
    ],
)
def test_options_that_would_have_no_effect_are_refused_by_name(options, problem):
    with pytest.raises(LocalError, match=problem):
        Sandbox(**options)


@pytest.fixture
def database():
    yield (connection := sqlite3.connect(":memory:"))
    connection.close()


@pytest.mark.slow
def test_functions_and_output_run_in_the_calling_thread(database):
    threads = set()

    def count(path):
        with pytest.raises(LocalError, match="second sandbox"):
            box.run("1")
        return database.execute("select length(?)", [box.files.read(path)]).fetchone()[0]

    with Sandbox(capabilities={"count": count}, files={"f": "abc"}) as box:
        result = box.run("print(await count('f'))", on_output=lambda _: threads.add(threading.get_ident()))
    assert (result.stdout, threads) == ("3\n", {threading.get_ident()})


@pytest.mark.slow
def test_closing_does_not_wait_for_a_function_that_uses_the_sandbox():
    inside, errors = threading.Event(), []

    def use_until_closed():
        inside.set()
        try:
            while True:
                box.files.stat("/")
        except ClosedError as error:
            errors.append(str(error))

    box = Sandbox(name=f"test-{secrets.token_hex(8)}", capabilities={"use": use_until_closed})
    with ThreadPoolExecutor() as pool:
        running = pool.submit(box.run, "await use()")
        inside.wait()
        box.kill()
        assert "interrupted" in str(running.exception())
    assert "sandbox is closed" in errors[0]


@pytest.mark.slow
async def test_async_functions_run_on_the_callers_loop_and_cancelling_keeps_the_state():
    started = asyncio.Event()

    async def begin():
        started.set()

    async with AsyncSandbox(capabilities={"begin": begin}) as box:
        running = asyncio.create_task(box.run("import time; x = 1; await begin(); time.sleep(900)"))
        await started.wait()
        running.cancel()
        assert (await box.run("x")).value == 1


@pytest.mark.slow
def test_named_sandbox_that_is_left_open_is_saved_at_exit_and_survives_ctrl_c(tmp_path):
    first = """
        import signal, wetware.sandbox.step_runner
        wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS = 30
        box = Sandbox(name="ada")
        try:
            source = "import time; x = 6; print(); time.sleep(900)"
            box.run(source, on_output=lambda _: signal.raise_signal(signal.SIGINT))
        except KeyboardInterrupt:
            box.run("x *= 7")
    """
    output_of(first, tmp_path)
    assert output_of("print(Sandbox(name='ada').run('print(x)').stdout)", tmp_path) == "42\n\n"


@pytest.mark.slow
def test_named_sandbox_of_a_killed_program_reports_its_loss_once(tmp_path):
    source = """
        import os
        with Sandbox(name="ada", values={"x": 1}) as box:
            box.pause()
            box.run("x = 2")
            os._exit(0)
    """
    output_of(source, tmp_path)
    source = """
        for _ in range(2):
            result = Sandbox(name="ada").run("x")
            print(result.value, *(each.kept for each in result.losses))
    """
    assert output_of(source, tmp_path) == "1 last-save\n1\n"


@pytest.mark.slow
def test_template_finds_a_node_in_the_gateways_namespace(fleet):
    fleet.start(
        "--ns", "gateway", "--listen", "127.0.0.1:0", "--no-multicast", "--data", fleet.folder / "store"
    )
    assert output_of("print(Sandbox(template='').run('6 * 7').value)", fleet.folder) == "42\n"


@pytest.mark.slow
def test_only_an_unnamed_sandbox_is_deleted_and_no_other_account_reaches_one(cluster):
    async def listed():
        return {each.id for each in await cluster.ada.sandboxes.list()}

    async def until_deleted(sandbox):
        await until(lambda: all(each.id != sandbox for each in cluster.nodes.kept[0].keeper().awake))

    with cluster.client("ada") as ada, cluster.client("bob") as bob:
        with Sandbox(cluster=ada, template="", name="n") as named, named.fork() as copy:
            named.run("x = 1")
            assert cluster.wait(listed()) == {named.id, copy.id}
        with Sandbox(cluster=ada, id=named.id) as opened:
            assert opened.run("x").value == 1
        with pytest.raises(NoSandboxError):
            Sandbox(cluster=bob, id=named.id)
        with Sandbox(cluster=bob, template="", name="n") as other:
            assert not other.run("x").ok
        with pytest.raises(LocalError, match="has the template ''"):
            Sandbox(cluster=ada, template="other", name="n")
        for _ in range(2):
            Sandbox(cluster=ada, template="", name="e", env={"A": "1", "B": "2"}).close()
        with pytest.raises(LocalError, match="other values of B, C:"):
            Sandbox(cluster=ada, template="", name="e", env={"A": "1", "B": "3", "C": "4"})
        Sandbox(cluster=ada, template="", name="e").kill()
        dropped = Sandbox(cluster=ada, template="").id
        gc.collect()
        cluster.wait(until_deleted(dropped))
        assert cluster.wait(listed()) == {named.id}


@pytest.mark.slow
def test_deleting_a_named_session_leaves_that_of_another_account(cluster):
    with cluster.client("ada") as ada, cluster.client("bob") as bob:
        with Sandbox(cluster=ada, name="s", values={"x": 1}):
            pass
        Sandbox(cluster=bob, name="s").kill()
        box = Sandbox(cluster=ada, name="s")
        assert box.run("x").value == 1
        box.kill()


@pytest.mark.slow
@pytest.mark.parametrize("name", [None, "s"])
async def test_sandbox_continues_on_the_node_to_which_its_client_has_moved(tmp_path, name):
    async with kept_cluster(tmp_path, 2) as nodes:
        first, second = [(await nodes.login("ada", number)).client for number in range(2)]
        async with AsyncSandbox(cluster=first, name=name) as box:
            await box.run("x = 1")
            first.session = second.session  # as a failover does
            result = await box.run("x")
            expected = (1, []) if name else (None, ["nothing"])
            assert (result.value, [each.kept for each in result.losses]) == expected
            assert [len(each.ps()) for each in nodes.nodes] == [0, 1]


@pytest.mark.slow
def test_blocking_client_has_runs_jobs_functions_and_the_store(cluster, database):
    with cluster.client("ada") as client:
        ask = {"ask": lambda: database.execute("select 6").fetchone()[0]}
        assert client.run("await ask() * 7", capabilities=ask, timeout=300).value == 42
        version = client.store.put("a/1", "x")
        assert not client.store.commit(expect={"a/1": version - 1}, put={"a/1": "y"})
        assert [(each.key, each.value) for each in client.store.items("a/")] == [("a/1", b"x")]
        jobs = client.jobs("letters")
        jobs.use("'done'")
        assert jobs.add(row[0] for row in database.execute("select 'a' union select 'b'")) == 2
        assert sorted((each.key, each.value) for each in jobs.results()) == [("a", "done"), ("b", "done")]
        granted = {"jobs": jobs, "store": client.store.narrowed("a/")}
        name = client.functions.start("async def f(): return await jobs.add(['c'])", capabilities=granted)
        assert client.functions.result(name, wait=3000).value == 1
        with wetware.Sandbox(capabilities=granted) as box:
            for run in box.run, partial(wetware.run, capabilities=granted, call_in="caller"):
                assert run("await jobs.add(['c'])", timeout=300).value == 0
                assert "AttributeError" in run("await jobs.use('1')", timeout=300).stderr
        with pytest.raises(LocalError, match="cannot grant a BlockingJobs"):
            wetware.exported(jobs)
        assert client.functions.wait(client.functions.start("def f(n): return n + 1", 1)).value == 2
    with pytest.raises(ClosedError):
        client.store.get("a/1")


@pytest.mark.slow
def test_blocking_client_connects_again_in_a_forked_child(fleet):
    fleet.start("--listen", "127.0.0.1:0", "--no-multicast", "--data", fleet.folder / "store")
    source = """
        import os, warnings, wetware
        warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
        client = wetware.BlockingClient()
        client.store.put("k", "1")
        if not os.fork():
            os._exit(not client.store.put("k", "2"))
        print(os.wait()[1], client.store.get("k").value)
    """
    assert output_of(source, fleet.folder) == "0 b'2'\n"
