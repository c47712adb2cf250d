"""What `Process.describe` says. `tests/accounts/test_description_access.py` tests who gets it."""

import asyncio
import json
from dataclasses import asdict

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

import wetware
from wetware import Dir, LocalError, RemoteError, leash
from wetware.admin.descriptions import describe_process
from wetware.admin.fleet import Fleet
from wetware.admin.nodes import NodeRow, parse_target
from wetware.process.description import (
    MAX_ITEMS,
    CallCounts,
    RelatedProcess,
    WorkUnit,
    parse_description,
)

HOSTILE = "\x1b[2J\n<b>\u202e" + "x" * 1000
TALKER = b"""(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1) (data (i32.const 0) "\\10\\00\\00\\00\\01\\00\\00\\00")
  (func (export "_start") (drop (call $read (i32.const 3) (i32.const 0) (i32.const 1) (i32.const 8)))))"""


@pytest.fixture
async def node(shared_node):
    async with shared_node(wetware.Node) as running:
        yield running


def limits_of(description):
    return {each.name: (each.used, each.allowed) for each in description.limits}


def grants_of(description):
    return {each.name or each.kind: each for each in description.grants}


async def test_local_process_has_its_relatives_and_each_limit_beside_its_use(node):
    limits = {"memory": "8MiB", "children": 5, "total_processes": 3, "deadline": "1h"}
    async with (
        await node.spawn(SLEEPER, name="top", limits=limits) as top,
        await node.spawn(SLEEPER) as other,
    ):
        child = await node.spawn(SLEEPER, name="child", parent=top, link=other, limits={"total_processes": 9})
        above = await until(top.describe, lambda each: each.state == "waiting")  # by then it has its memory
        below = await child.describe()
    assert (above.process, above.isolation, above.parent, above.grants) == (str(top.pid), "shared", None, ())
    assert above.children == (RelatedProcess(str(child.pid), "child"),)
    assert below.parent == RelatedProcess(str(top.pid), "top")
    assert [each.process for each in below.links] == [str(other.pid)]
    used = limits_of(above)
    assert (used["children"], used["total_processes"], used["cpu"][1]) == ((1, 5), (2, 3), None)
    assert (used["memory"], used["files"][0]) == ((1 << 16, 8 << 20), 0)  # its one page, as in `ww ps`
    assert 0 <= used["deadline"][0] < used["deadline"][1] == 3600
    assert limits_of(below)["total_processes"] == (2, 3)  # its parent's applies before its own
    with pytest.raises(LocalError, match="has ended: killed"):
        await top.describe()


class Shop:
    def look(self):
        return 1

    def buy(self):
        return 2


async def test_grants_have_their_modes_hosts_methods_and_leashes(node, tmp_path):
    held = leash(Shop(), only=["look", "buy"], max_calls={"look": 3}, ask=["buy"])
    revoked = leash(Shop())
    capabilities = {"shop": held, "gone": revoked, "call": lambda: None}
    dirs = [Dir(tmp_path, "/out", writable=True)]
    async with await node.spawn(
        TALKER, capabilities=capabilities, dirs=dirs, executor=True, http="a.example", tcp="b.example:25"
    ) as process:
        revoked.revoke()
        grants = grants_of(await process.describe())
    assert (grants["/out"].access, grants["/out"].scope) == ("read-write", (str(tmp_path),))
    assert (grants["http"].scope, grants["tcp"].scope) == (("a.example:80,443",), ("b.example:25",))
    assert grants["executor"].access.startswith("spawn on this node")
    assert sorted(grants["shop"].scope) == ["buy", "look"]
    assert grants["shop"].leash == ("only buy, look", "3 of 3 calls of look left", "approval for buy")
    assert (grants["gone"].kind, grants["call"].kind) == ("broken", "function")


@pytest.mark.guarantee("descriptions")
async def test_hostile_names_are_escaped_and_long_lists_are_cut(node):
    capabilities = dict.fromkeys((f"{number}{HOSTILE}" for number in range(5000)), wetware.exported(print))
    async with await node.spawn(TALKER, name=HOSTILE, capabilities=capabilities) as process:
        described = await process.describe()
    assert len(described.grants) == MAX_ITEMS
    assert "Only the first 100 grants are listed." in described.notes
    for name in (described.name, *(each.name for each in described.grants)):
        assert name.isprintable()
        assert len(name) <= 300


async def test_invalid_reply_of_a_node_is_refused_and_unknown_keys_are_ignored(node):
    async with await node.spawn(SLEEPER) as process:
        described = await process.describe()
    fields = asdict(described)
    assert parse_description(json.dumps({**fields, "later": 1})) == described
    limit = fields["limits"][0]
    changes = [{"name": 1}, {"links": {}}, {"handles": None}, {"parent": []}, {"notes": [[]]}]
    changes += [{"limits": [{**limit, "used": used}]} for used in (float("nan"), -1, True, "1", 10**400)]
    for text in ("", "[]", "[" * 100_000, *(json.dumps({**fields, **each}) for each in changes)):
        with pytest.raises(RemoteError, match="is invalid"):
            parse_description(text)


@pytest.mark.slow
async def test_remote_process_has_links_monitors_and_grants_of_its_client(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        ada, far = await cluster.login("ada"), await cluster.login("ada", 1)
        store = ada.node.store.narrowed("orders/", read_only=True)
        here = await ada.node.spawn(
            TALKER, capabilities={"store": store, "shop": Shop()}, isolation="process"
        )
        there = await far.node.spawn(SLEEPER)
        await here.link(there)
        assert (await here.describe()).monitors == ()
        waiting = asyncio.create_task(here.monitor())
        described = await until(here.describe, lambda each: each.monitors)
        assert described.monitors == (RelatedProcess(note="a client of your account"),)
        assert described.links == (RelatedProcess(there.address),)
        assert described.isolation == "process"
        grants = grants_of(described)
        assert (grants["store"].access, grants["store"].scope) == (
            "read-only",
            (f"tenants/{ada.id}/orders/*",),
        )
        assert grants["shop"].kind == "unknown"
        assert "a client of your account; the node cannot know" in grants["shop"].note
        waiting.cancel()
        await until(here.describe, lambda each: not each.monitors)

        await here.pause()
        burst = await asyncio.gather(*(here.describe() for _ in range(50)))
        assert {each.state for each in burst} == {"paused"}
        with pytest.raises(RemoteError, match="has ended"):  # an earlier process with the same pid
            await ada.node.executor.describe(pid=here.pid, time=1, dial_key=bytes(ada.node.session.dial_key))


class Leaf:
    def ping(self):
        return True


class Trunk:
    async def grow(self, peer):
        host = await wetware.guest.connect()
        self.leaves = [await host.actor(Leaf, node=each) for each in peer]
        self.watch = asyncio.create_task(wetware.process_of(self.leaves[0]).wait())


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_parent_children_and_monitors_are_found_on_both_nodes(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada='grant = "all"') as cluster:
        near, far = await cluster.login("ada"), await cluster.login("ada", 1)
        trunk = await near.node.actor(Trunk, executor="cluster")
        await trunk.grow([near.node.peer, far.node.peer])
        root = wetware.process_of(trunk)
        described = await root.describe()
        assert [each.process.partition("@")[2] for each in described.children] == [
            near.node.peer,
            far.node.peer,
        ]
        assert grants_of(described)["executor"].access.startswith("spawn on any node")
        local, remote = [
            await user.node.find(int(each.process.partition("@")[0]))
            for user, each in zip((near, far), described.children, strict=True)
        ]
        await until(local.describe, lambda each: RelatedProcess(root.address, "Trunk") in each.monitors)
        described = await remote.describe()
        assert described.parent == RelatedProcess(root.address)
        assert any(f"the node {near.node.peer}" in each.note for each in described.monitors)
        work = cluster.nodes[0].guests.executor.find(root.pid).work = WorkUnit("service", "web", "0")
        fleet = Fleet(near.client, [NodeRow.of(each) for each in await near.client.nodes()], 60.0)
        completed = await describe_process(fleet, parse_target(remote.address))
        assert (completed.belongs_to, completed.parent.name) == (work, "Trunk")
        await remote.kill()
        await until(root.describe, lambda each: len(each.children) == 1)


class Blocked:
    def block(self, _content=b""):
        import time

        time.sleep(600)


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_calls_that_a_process_has_no_room_for_are_waiting(node):
    async with await node.actor(Blocked, stop_timeout=0) as actor:
        calls = [asyncio.create_task(actor.block(bytes(1 << 20))) for _ in range(60)]
        described = await until(
            wetware.process_of(actor).describe, lambda each: each.calls.running + each.calls.waiting == 60
        )
        assert described.calls.running
        assert described.calls.waiting
    await asyncio.gather(*calls, return_exceptions=True)


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("entry", [TENANT, 'grant = "tenant"\nleash.exec = { max_calls = 1000 }'])
async def test_processes_name_the_work_to_which_they_belong(tmp_path, entry):
    async with kept_cluster(tmp_path, ada=entry) as cluster:
        ada = await cluster.login("ada")
        jobs = await ada.client.jobs("mails")
        grants = {"queue": jobs, "store": ada.client.store.narrowed("web/")}
        await (await ada.client.service("web")).run(TALKER, capabilities=grants)
        await jobs.use("import time; time.sleep(600)")
        await jobs.add({"first": 1})
        await ada.client.functions.start(hang, name="april")
        box = await new_sandbox(
            ada.node.sandboxes,
            "import subprocess; subprocess.Popen(['python', '-c', 'import time; time.sleep(600)'])",
        )

        async def describe_all():
            processes = [await ada.node.find(each.pid) for each in await ada.node.ps()]
            return [await each.describe() for each in processes]

        found = await until(describe_all, lambda each: len(each) == 5 and all(one.belongs_to for one in each))
        assert sorted((each.belongs_to for each in found), key=lambda work: work.kind) == [
            WorkUnit("function", "april"),
            WorkUnit("job", "mails", "first"),
            WorkUnit("sandbox", box.id),
            WorkUnit("sandbox", box.id),
            WorkUnit("service", "web", "0"),
        ]
        service = next(each for each in found if each.belongs_to.kind == "service")
        assert {name: (each.kind, each.scope) for name, each in grants_of(service).items()} == {
            "queue": ("queue", ("mails",)),
            "store": ("store", (f"tenants/{ada.id}/web/*",)),
        }
        assert service.calls == CallCounts(0, 0, 0)


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_use_of_files_counts_a_sandboxs_files_outside_tmp(tmp_path):
    async with kept_cluster(tmp_path, ada=TENANT) as cluster:
        ada = await cluster.login("ada")
        await new_sandbox(
            ada.node.sandboxes, "for name in 'a', '/tmp/b': open(name, 'wb', 0).write(bytes(3 << 20))"
        )
        (info,) = await ada.node.ps()
        used, _ = limits_of(await (await ada.node.find(info.pid)).describe())["files"]
        assert 3 << 20 <= used < 4 << 20


async def hang():
    import time

    time.sleep(600)  # noqa: ASYNC251 - so that it cannot be suspended


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_web_application_has_the_grants_and_isolation_of_its_workers(tmp_path):
    (program := tmp_path / "app.py").write_text("async def app(scope, receive, send):\n    pass\n")
    async with wetware.Node() as node:
        leader = await node.spawn(program, serve="127.0.0.1:0", http="a.example", isolation="process")
        described = await leader.describe()
    assert (described.isolation, [*grants_of(described)]) == ("process", ["http"])
