"""A kept sandbox sleeps, wakes, expires, and stays within the rights of its account."""

import asyncio
import pickle
import socket

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT
from waiting import until

from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.kept.client import KeptSandboxes
from wetware.kept.records import NoSandboxError, SandboxBusyError, SandboxOptions
from wetware.process.reasons import Limit
from wetware.wasm.isolation.workers import Workers

pytestmark = PYTHON_GUESTS


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_idle_sandbox_has_no_process_and_wakes_with_its_state(tmp_path, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        boxes = await sandboxes_of(cluster)
        source = "import os; x = 41; open('f', 'w').write('kept'); os.environ['B'] = 'new'"
        box = await new_sandbox(boxes, source, idle=0.05, env={"A": "a", "B": "b"}, metadata={"k": "v"})
        await until(lambda: not cluster.nodes[0].ps())
        (info,) = await boxes.list()
        assert (info.awake, info.paused, info.metadata, info.saved > 0) == (False, False, {"k": "v"}, True)
        result = await box.run("[x + y, open('f').read(), os.getenv('A'), os.getenv('B')]", values={"y": 1})
        assert (result.value, box.notice) == ([42, "kept", "a", "new"], "")
        await box.pause()
        cluster.templates[""] = {"isolation": isolation, "env": {"TOKEN": "rotated"}}
        assert (await box.run("[os.getenv('TOKEN'), os.getenv('B')]")).value == ["rotated", "new"]
        await box.kill()
        assert await boxes.list() == []
        with pytest.raises(NoSandboxError):
            await box.run("x")


@pytest.mark.slow
async def test_output_arrives_while_the_code_runs_and_cancelling_keeps_the_state(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        box, seen = await new_sandbox(await sandboxes_of(cluster)), []
        source = "import time; x = 1; print('early'); time.sleep(600)"
        running = asyncio.create_task(box.run(source, on_output=lambda *each: seen.append(each)))
        await until(lambda: seen)
        running.cancel()
        assert seen.pop() == ("stdout", b"early\n")
        source = "print('a'); time.sleep(0.02); print('b', end=''); x"
        assert (await box.run(source, on_output=lambda _, data: seen.append(data))).value == 1
        assert b"".join(seen) == b"a\nb"


@pytest.mark.slow
async def test_creating_and_forking_can_be_repeated_and_forks_are_independent(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        boxes = await sandboxes_of(cluster)
        first, second = await asyncio.gather(boxes.create(key="k"), boxes.create(key="k"))
        assert first == second
        box = boxes[first.id]
        await box.run("import random; x = 1")
        forks = [await box.fork(key="k")]
        assert await box.fork(key="k") == forks[0]
        assert [await box.pause(), await box.pause()] == [True, False]
        forks.append(await box.fork())
        await box.kill()
        values = set()
        for fork in forks:
            await boxes[fork.id].pause()
            values.add((await boxes[fork.id].run("x + random.random()")).value)
        assert [int(each) for each in values] == [1, 1]
        listed = await boxes.list(limit=1)
        listed += await boxes.list(after=listed[0].id)
        assert [each.id for each in listed] == sorted(each.id for each in forks)


@pytest.mark.slow
async def test_sys_exit_ends_only_the_snippet_also_after_waking(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "import sys; x = 1")
        await box.pause()
        result = await box.run("x += 1; sys.exit(3)")
        assert (result.ok, result.stderr.splitlines()[-1], box.notice) == (False, "SystemExit: 3", "")
        assert (await box.run("x")).value == 2


@pytest.mark.slow
async def test_file_that_does_not_fit_in_a_result_stays_in_the_sandbox(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.kept.node.sandbox_server._MAX_RESULT_FILE_BYTES", 500)
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster))
        result = await box.run("open('a', 'wb').write(bytes(600)); open('b', 'w').write('small')")
        assert await box.files.read("a") == bytes(600)
        for each in result, pickle.loads(pickle.dumps(result)):
            with pytest.raises(LimitError, match=r"lacks 1 of the changed files.*`files\.read`"):
                _ = each.files
            assert (each.ok, each == result, "b'small'" in repr(each)) == (True, True, True)
        assert (await box.run("open('b', 'w').write('again')")).files == {"b": b"again"}
        assert "omits 1 of the changed files" in result.stderr


@pytest.mark.slow
async def test_isolated_fork_waits_for_its_worker(tmp_path, monkeypatch):
    assign = Workers._assign_workers
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": "process"}
        boxes = await sandboxes_of(cluster)
        box, later = await new_sandbox(boxes, "x = 1"), asyncio.get_running_loop().call_later
        with monkeypatch.context() as patch:
            patch.setattr(Workers, "_assign_workers", lambda self: later(0.2, assign, self))
            fork = boxes[(await box.fork()).id]
        await fork.pause()
        assert (await fork.run("x")).value == 1


@pytest.mark.slow
async def test_leash_on_the_accounts_executor_applies_to_its_sandboxes(tmp_path):
    entries = {
        "ada": f"{TENANT}\nleash = {{ exec = {{ max_calls = 10000 }} }}",
        "bob": f'{TENANT}\nleash = {{ exec = {{ only = ["ps"] }} }}',
    }
    async with kept_cluster(tmp_path, **entries) as cluster:
        boxes, seen = await sandboxes_of(cluster), []
        box = await new_sandbox(boxes, "x = 1")
        await box.files.write("f", "kept")
        await box.pause()
        fork = boxes[(await box.fork()).id]
        await fork.run("print(x, open('f').read())", on_output=lambda _, data: seen.append(data))
        assert b"".join(seen) == b"1 kept\n"
        with pytest.raises(RemoteError, match="not supported with a leash"):
            await (await cluster.login("ada")).node.interpreter(keep="s").__aenter__()
        refused = await sandboxes_of(cluster, "bob")
        with pytest.raises(RemoteError, match="spawn"):
            await refused.create()
        assert await refused.list() == []


@pytest.mark.slow
async def test_timeout_kills_or_pauses_a_sandbox(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        boxes = await sandboxes_of(cluster)
        killed, paused = await new_sandbox(boxes), await new_sandbox(boxes, "x = 1", on_timeout="pause")
        running = asyncio.create_task(killed.run("import time; time.sleep(600)"))
        seen = []
        source = "import time; x = 2; print(); time.sleep(600)"
        interrupted = asyncio.create_task(paused.run(source, on_output=lambda *each: seen.append(each)))
        await until(lambda: seen)
        await killed.set_timeout(0.05)
        await paused.set_timeout(0.05)
        with pytest.raises(NoSandboxError):
            await running
        with pytest.raises(BrokenError, match="its timeout ended"):
            await interrupted
        await until(lambda: not cluster.nodes[0].ps())
        assert [(each.id, each.paused, each.expires) for each in await boxes.list()] == [(paused.id, True, 0)]
        assert (await paused.resume(600)).expires
        assert (await paused.run("x")).value == 2


@pytest.mark.slow
async def test_sandbox_whose_process_ends_continues_from_its_checkpoint_and_says_so_once(
    tmp_path, monkeypatch
):
    async with kept_cluster(tmp_path) as cluster:
        with monkeypatch.context() as patch:
            patch.setattr("wetware.sandbox.core.lifecycle.CHECKPOINT_SECONDS", 0)
            box = await new_sandbox(await sandboxes_of(cluster), "x = 1")
            (awake,) = cluster.kept[0].keeper().awake.values()
            while awake.life.changed_at is not None:  # noqa: ASYNC110 - the first save precedes the snippet
                await asyncio.sleep(0.01)
        assert (await box.run("import os; x = 2; os._exit(3)")).exit_code == 3
        assert "last saved state" in box.notice
        assert ((await box.run("x")).value, box.notice) == (1, "")
        cluster.nodes[0].find(cluster.nodes[0].ps()[0].pid).kill()
        await until(lambda: not cluster.kept[0].keeper().awake)
        assert (await box.run("x")).value == 1
        assert "killed" in box.notice


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_thread_keeps_a_sandbox_awake(tmp_path, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        source = "import threading as t; e = t.Event(); w = t.Thread(target=e.wait); w.start()"
        box = await new_sandbox(await sandboxes_of(cluster), source)
        with pytest.raises(SandboxBusyError, match="busy sandbox: threads are still running"):
            await box.pause()
        assert (await box.run("e.set(); w.join()")).ok
        assert await box.pause()


@pytest.mark.slow
async def test_sandbox_with_a_connection_is_saved_but_stays_awake(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        with socket.create_server(("127.0.0.1", 0)) as server:
            host, port = server.getsockname()
            cluster.templates[""] = {"tcp": [f"{host}:{port}"]}
            source = f"import socket; s = socket.create_connection(({host!r}, {port}))"
            box = await new_sandbox(await sandboxes_of(cluster), source, idle=0.05)
            while not (info := await box.info()).saved:  # noqa: ASYNC110 - there is no event for it
                await asyncio.sleep(0.01)
            assert info.awake
            assert (await box.run("s.sendall(b'x'); s.close()")).ok
        await until(lambda: not cluster.nodes[0].ps())


@pytest.mark.slow
async def test_sandboxes_take_turns_within_the_accounts_processes_and_are_purged(tmp_path):
    async with kept_cluster(
        tmp_path, ada=f"{TENANT}\nlimits = {{ processes = 1 }}", op='grant = "all"'
    ) as cluster:
        boxes = await sandboxes_of(cluster)
        both = [await new_sandbox(boxes, f"x = {number}") for number in range(2)]
        assert [(await box.run("x")).value for box in both] == [0, 1]
        account, blobs = str(cluster.keys["ada"].peer), await cluster.blob_store()
        assert blobs.usage()[account]
        usage = (await (await cluster.login("ada")).accounts.whoami()).account.usage
        assert [(each.used, each.limit) for each in usage if each.resource == "sandboxes"] == [(2, 10_000)]
        await (await cluster.login("op")).accounts.purge(id=account)
        await until(lambda: not cluster.nodes[0].ps())
        assert (await boxes.list(), blobs.usage().get(account, 0)) == ([], 0)


@pytest.mark.guarantee("kept-sandboxes")
async def test_kept_sandbox_is_bound_by_its_template_and_its_accounts_policy(tmp_path):
    async with kept_cluster(tmp_path, ada=f"{TENANT}\nlimits = {{ jobs = 1000, sandboxes = 2 }}") as cluster:
        cluster.templates |= {"short": {"step_limits": {"deadline": 0.05}}, "online": {"network": True}}
        boxes = await sandboxes_of(cluster)
        with pytest.raises(RemoteError, match="network access"):
            await boxes.create("online")
        with pytest.raises(LimitError, match="1000 bytes"):
            await boxes.create(metadata={"a": "x" * 1000})
        assert await boxes.list() == []
        box, unused = [await new_sandbox(boxes, template="short") for _ in range(2)]
        with pytest.raises(LimitError, match="2 sandboxes"):
            await boxes.create()
        result = await box.run("import time; time.sleep(600)", timeout=600)
        assert result.reason == Limit("deadline", 0.05, 0.05)
        await unused.pause()
        del cluster.templates["short"]
        with pytest.raises(RemoteError, match="no template"):
            await unused.run("1")
        assert (await unused.info()).paused
        cluster.nodes[0].guests.revoke(cluster.keys["ada"].peer, "revoked")
        with pytest.raises(RemoteError, match="revoked"):
            await box.info()


@pytest.mark.guarantee("kept-sandboxes")
async def test_sandbox_id_gives_no_access(tmp_path):
    """Neither to another account, nor to the holder of the access to another sandbox."""
    async with kept_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        boxes = await sandboxes_of(cluster)
        own, other = await boxes.create(), await boxes.create()
        narrow = KeptSandboxes(cluster.kept[0].for_token(cluster.keys["ada"].peer, only=own.id))
        box = narrow[own.id]
        assert (await box.run("1")).value == 1
        for stranger in narrow, await sandboxes_of(cluster, "bob"):
            with pytest.raises(NoSandboxError):
                await stranger[other.id].run("1")
        for call in narrow.create, narrow.list, box.kill, box.fork, box.pause, lambda: box.set_timeout(None):
            with pytest.raises(RemoteError, match="one sandbox"):
                await call()


@pytest.mark.parametrize(
    "content",
    [
        b"3",
        b"[" * 9000,
        b'{"env":[]}',
        b'{"env":{"a=":""}}',
        b'{"timeout":NaN}',
        b'{"template":1}',
        b" " * 20_000,
    ],
    ids=range(7),
)
def test_invalid_options_are_refused(content):
    with pytest.raises(LocalError):
        SandboxOptions.from_client(memoryview(content))


@pytest.mark.slow
async def test_key_is_shown_but_not_for_a_fork_or_to_a_holder_of_only_that_sandbox(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        sandboxes = await sandboxes_of(cluster)
        box = await new_sandbox(sandboxes, key="ada")
        fork = await box.fork(key="second")
        assert {each.id: each.key for each in await sandboxes.list()} == {box.id: "ada", fork.id: ""}
        limited = KeptSandboxes(cluster.kept[0].for_token(cluster.keys["ada"].peer, box.id))
        assert ((await box.info()).key, (await limited[box.id].info()).key) == ("ada", "")
