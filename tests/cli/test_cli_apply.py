"""`ww apply`: the application file, and its deployment on a node."""

import asyncio
import base64
import json
import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from http_client import get
from http_components import Code
from node_fleet import EXAMPLES, WAIT_SECONDS, Fleet

import wetware
from wetware.admin.command_error import CommandError
from wetware.cli.apply.application_file import ApplicationFile
from wetware.cli.apply.deployment import Deployment
from wetware.cli.apply.turns import Turns
from wetware.client.remote import RemoteNode
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError, RemoteError
from wetware.kv.client import Store
from wetware.work.access import ClientAccess

pytestmark = [*PYTHON_GUESTS, pytest.mark.timeout(8 * WAIT_SECONDS)]

EMPTY = 'name = "shop"\n'
QUEUE = EMPTY + '[queue.mails]\nprogram = "send.py"\n'
SHOP = f"""{QUEUE}max-attempts = 3
dir = "data:/data"
env = {{ MODE = "first" }}
[queue.mails.schedule.digest]
every = "1h"
[function.refund]
program = "refund.py"
memory = "100MiB"
[service.web]
program = "large.py"
replicas = 0
"""
WEB = """
async def app(scope, receive, send):
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b""})
"""


@pytest.fixture
def write(tmp_path):
    folder = tmp_path / "shop"
    (folder / "data").mkdir(parents=True)
    (folder / "data" / "a.txt").write_text("a")
    (folder / "send.py").write_text("item\n")
    (folder / "web.py").write_text(WEB)
    (folder / "large.py").write_text(f"# {os.urandom(100_000).hex()}\n")  # stored as a blob
    (folder / "refund.py").write_text("async def refund():\n    return await expect()\n")

    def write(text, **how):
        (folder / "app.toml").write_text(text, **how)
        return str(folder / "app.toml")

    return write


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "line 1: name: start the file"),
        ("spin_manifest_version = 2", "is a Spin manifest, .*#bring-a-spin-application$"),
        (EMPTY + "[services.web]", "line 2: services: .* did you mean 'service'"),
        (EMPTY + "[[queue]]", r"line 2: .*\[queue.NAME\]"),
        (EMPTY + "[queue.a]", "line 2: queue.a: the program is missing"),
        (EMPTY + 'queue."a.b".program = "no.py"', "line 2: .*'no.py' does not exist"),
        (EMPTY + 'secrets = { mail = "value" }', "line 2: .*list of names"),
        (QUEUE + "env = '''A=\n[x]\nmemry = 1'''\nmemry = 1", "line 7: .* did you mean 'memory'"),
        (QUEUE + "max-attempts = 0\nkeep = 'long'", "line 4: .*range.*\n.*line 5: .*long"),
        (QUEUE + "network = 'false'", "line 4: .*true or false"),
        (QUEUE + "memory = [1]", "line 4: .*not a list"),
        (QUEUE + "isolation = 'none'", "line 4: .*isolation: 'none' is not one"),
        (QUEUE + "isolation = 'shared'\nisolated = true", "line 4: .*isolated sets the same"),
        (QUEUE + "env = { 'A=B' = 'c' }", "line 4: .*invalid name 'A=B'"),
        (QUEUE + "peer = 'a:1'", "line 4: .*unknown key"),
        (QUEUE + "[queue.mails.schedule.a]", "line 4: .*exactly one"),
        (QUEUE + "[service.mails]\nprogram = 'web.py'", "line 4: .*same name"),
        (QUEUE + "keep = \u201c1h\u201d", "line 4 .* instead of a quote"),
    ],
)
def test_problem_is_reported_with_its_line(write, text, problem):
    with pytest.raises(CommandError, match=problem) as raised:
        ApplicationFile(write(text))
    assert raised.value.exit_code == 2


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_file_saved_on_windows_means_the_same(write, encoding):
    expected = ApplicationFile(write(SHOP)).declarations
    assert ApplicationFile(write(SHOP, encoding=encoding, newline="\r\n")).declarations == expected


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    fleet = Fleet(tmp_path_factory.mktemp("apply"))
    try:
        (photos := fleet.folder / "photos").mkdir()
        grants = "--serve", "127.0.0.1:*", "--http", "a.test", "--volume", f"photos={photos}"
        fleet.start("--data", str(fleet.folder / "node"), *grants)
        yield fleet
    finally:
        fleet.close()


@pytest.fixture
async def client(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("WW_DATA", str(tmp_path / "account"))
    runtime = RuntimeDirectory(cluster.folder / "run")
    async with wetware.connect([cluster.nodes[0].address], runtime=runtime, timeout=60) as client:
        yield client


@pytest.fixture
def apply(client, write):
    async def apply(text, *, dry_run=False, prune=False, delete_jobs=False, wait=False):
        deployment = Deployment(client, ApplicationFile(write(text)))
        await deployment.plan()
        if not dry_run:
            await deployment.write()
        if wait:
            await deployment.wait_for_services()
            if errors := "".join(each.error for each in deployment.changes.values()):
                raise CommandError(errors)
        await deployment.handle_leftovers(prune=prune, delete_jobs=delete_jobs, dry_run=dry_run)
        return {part.name: [each.action, *each.details] for part, each in deployment.changes.items()}

    return apply


async def records(client):
    return [item async for item in (await client.reached()).work.items()]


def all_parts(action):
    return {name: [action] for name in ("mails", "refund", "digest", "web")}


@pytest.mark.slow
async def test_dry_run_shows_the_difference_and_repetition_writes_nothing(client, apply):
    assert await apply(SHOP, dry_run=True) == all_parts("create")
    assert await records(client) == []
    assert await apply(SHOP) == all_parts("create")
    assert await client.queues() == ["functions", "mails"]
    before = await records(client)
    assert await apply(SHOP) == all_parts("unchanged")
    changed = SHOP.replace("= 3", "= 4").replace("first", "second").replace("1h", "2h")
    changed = changed.replace("100MiB", "200MiB").replace("large.py", "web.py")
    planned = await apply(changed, dry_run=True)
    assert planned == {
        "mails": ["update", "env MODE changed", "max_attempts: 3 -> 4"],
        "refund": ["update", "memory: 100 MiB -> 200 MiB"],
        "digest": ["update", "every: 1 h 0 m -> 2 h 0 m"],
        "web": ["update", "program changed"],
    }
    assert await apply(EMPTY, prune=True, dry_run=True) == all_parts("remove")
    assert await records(client) == before
    assert await apply(changed) == planned
    await (await client.jobs("mails")).schedule("digest", every="2h", priority=5)
    assert await apply(changed) == all_parts("unchanged") | {"digest": ["update", "priority: 5 -> 0"]}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ending", "problem"),
    [
        ("secret = { A = 'absent' }", "line 15: .*no secret 'absent'"),
        ("limits = { cpu = true }", "line 15: .*cpu is true"),
        ("[function.b]\nprogram = 'refund.py'\nfiles = { '../a' = '' }", "line 1[57]: .*file name '../a'"),
        ("capability = { a = 'qeue:b' }", "line 15: "),
        ("serve = '127.0.0.1:0'\nhealth_path = 'up'", "line 16: "),
        ("[queue.mails.schedule.b]\ncron = 'often'", "line 16: "),
        ("[queue.mails.schedule.b]\ncron = '@daily'\nzone = 'Mars'", "line 17: "),
        ("[queue.b]\nprogram = 'data/a.txt'", "line 16: .*not WebAssembly"),
        ("[function.f]\nprogram = 'send.py'", "line 1[56]: "),
    ],
)
async def test_problem_in_the_last_table_changes_nothing(client, apply, ending, problem):
    with pytest.raises(CommandError, match=problem):
        await apply(SHOP + ending)
    assert await records(client) == []


@pytest.mark.slow
async def test_prune_deletes_jobs_only_on_request_and_never_functions(client, apply):
    await apply(SHOP)
    mails = await client.jobs("mails")
    await mails.pause()
    await mails.add(["a"])
    await client.functions.start("refund", name="r")
    assert {each[0] for each in (await apply(EMPTY)).values()} == {"keep"}
    kept = ["keep", "has jobs (1 waiting); --delete-jobs removes it with them"]
    assert await apply(EMPTY, prune=True) == all_parts("remove") | {"mails": kept}
    assert await mails.has_program()
    assert await mails.state("a")
    await apply(EMPTY, prune=True, delete_jobs=True)
    assert await client.queues() == ["functions"]
    assert (await client.functions.state("r")).state in ("waiting", "running")


@pytest.mark.slow
async def test_prune_spares_what_others_created(client, apply, tmp_path):
    await client.functions.register("def refund(): pass")
    await apply(SHOP)
    with pytest.raises(CommandError, match="belongs to the application 'shop'"):
        await apply(QUEUE.replace("shop", "other"))
    assert await apply('name = "other"', prune=True) == {}
    web, mails = await client.service("web"), await client.jobs("mails")
    await web.remove()
    await web.run(tmp_path / "shop" / "large.py", replicas=0)
    await mails.schedule("manual", every="1h")
    await apply(EMPTY, prune=True, delete_jobs=True)
    assert await client.functions.registered() == ["refund"]
    assert [each.name for each in await client.services()] == ["web"]
    assert list(await mails.schedules()) == ["manual"]
    assert await mails.has_program()


@pytest.mark.slow
async def test_repetition_finishes_a_deployment_that_was_interrupted_at_any_write(client, apply, monkeypatch):
    send = Store._send_commit

    async def interrupted(text, writes):
        async def commit(*arguments):
            nonlocal writes
            if (writes := writes - 1) < 0:
                raise InterruptedError
            return await send(*arguments)

        with monkeypatch.context() as patch:
            patch.setattr(Store, "_send_commit", commit)
            with pytest.raises(InterruptedError):
                await apply(text, prune=True)

    for writes in range(12):  # three for each part
        await interrupted(SHOP, writes)
        await apply(SHOP)
        assert await apply(SHOP) == all_parts("unchanged")
        await interrupted(EMPTY, writes)
        await apply(EMPTY, prune=True)
        assert await records(client) == []


@pytest.mark.slow
async def test_repetition_reports_the_rollback_of_an_update_that_an_earlier_run_started(client, apply, write):
    await apply(SHOP)
    changed = SHOP.replace("large.py", "web.py")
    await apply(changed)
    repetition = Deployment(client, ApplicationFile(write(changed)))
    await repetition.plan()
    await repetition.write()
    await (await client.service("web")).rollback()
    await repetition.wait_for_services()
    assert any("version 2 was rolled back" in each.error for each in repetition.changes.values())


@pytest.mark.slow
async def test_zone_of_an_interval_is_refused(apply):
    with pytest.raises(CommandError, match="remove `zone`"):
        await apply(f"{QUEUE}[queue.mails.schedule.a]\nevery = '24h'\nzone = 'Europe/Berlin'", dry_run=True)


@pytest.mark.slow
async def test_capability_for_a_missing_queue_gets_a_warning(apply):
    planned = await apply(SHOP + "capability = { a = 'queue:mails', b = 'queue:mials' }", dry_run=True)
    assert planned["web"] == ["create", "warning: no queue 'mials' in the file or the cluster"]
    await apply(QUEUE)
    planned = await apply(EMPTY + "[queue.b]\nprogram = 'send.py'\ncapability.a = 'queue:mails'", prune=True)
    assert planned["mails"] == ["remove", "warning: b still has a capability for it"]


@pytest.mark.slow
async def test_folders_and_webassembly_are_programs_and_must_compile(apply, tmp_path):
    folder = tmp_path / "shop"
    (folder / "data/lib").mkdir()
    (folder / "data/__main__.py").write_text("import lib.a\ntry: import old\nexcept SyntaxError: pass")
    (folder / "data/old.py").write_text("print 'unused'")
    (folder / "data/lib/a.py").write_text("from . import b")
    (folder / "a.wat").write_text('(module (func (export "_start")))')
    text = EMPTY + "service.a.program = 'data'\nqueue.b.program = 'a.wat'\nqueue.c.program = 'data'"
    assert await apply(text, dry_run=True) == {name: ["create"] for name in "abc"}
    (folder / "data/lib/b.py").write_text("\nreturn")
    (folder / "a.wat").write_text('(module (func (export "_start") i32.add))')
    with pytest.raises(CommandError, match=r"(?s)service.a.*lib/b.py, line 2.*queue.b.*queue.c.*lib/b.py"):
        await apply(text)


@pytest.mark.slow
@pytest.mark.parametrize("node_is_full", [False, True])
async def test_python_of_the_guests_decides_what_compiles(apply, tmp_path, monkeypatch, node_is_full):
    async def refuse(*_arguments, **_named):
        raise RemoteError("full")

    if node_is_full:
        monkeypatch.setattr(RemoteNode, "run", refuse)
    (tmp_path / "shop/send.py").write_text("%time 1\nawait f(t'{item}')")  # the string needs Python 3.14
    assert await apply(QUEUE) == {"mails": ["create"]}
    (tmp_path / "shop/send.py").write_text("break" if node_is_full else "x: (y := 1)")  # valid before 3.14
    with pytest.raises(CommandError, match=r"does not compile: send\.py, line 1"):
        await apply(QUEUE)


@pytest.mark.slow
async def test_function_can_use_the_syntax_of_the_guests(client, apply, tmp_path):
    source = "def a(): pass\nasync def b():\n    def c(): pass\n    return t'x'.strings[0]\n'''\ndef d():'''"
    (tmp_path / "shop/refund.py").write_text(source)
    await apply(EMPTY + "function.refund.program = 'refund.py'")
    await client.functions.start("refund", name="one")
    assert (await client.functions.wait("one")).value == "x"


@pytest.mark.nightly
@pytest.mark.parametrize("source", ["1" + "+1" * 200_000, "-" * 200_000 + "1"], ids=["long", "nested"])
async def test_program_that_exhausts_the_compiler_is_refused(apply, tmp_path, source):
    (tmp_path / "shop/send.py").write_text(source)
    with pytest.raises(CommandError, match=r"queue\.mails.*does not compile"):
        await apply(QUEUE)


@pytest.mark.slow
async def test_damaged_component_is_refused(apply, tmp_path):
    (tmp_path / "shop/a.wasm").write_bytes(b"\0asm\x0d\0\1\0\1\x7f")
    with pytest.raises(CommandError, match=r"queue\.a"):
        await apply(EMPTY + "queue.a.program = 'a.wasm'")


@pytest.mark.slow
@pytest.mark.parametrize("command", ["job use q", "function register", "service run s --replicas 0"])
def test_commands_replace_nothing_with_a_program_that_does_not_compile(cluster, tmp_path, command):
    (program := tmp_path / "a.py").write_text("def f(): pass\n" + ("f()" if "job" in command else ""))
    cluster.ww(*command.split(), str(program), code=0)
    program.write_text("def f(): break")
    refused = cluster.ww(*command.split(), str(program))
    assert (refused.returncode != 0, b"does not compile: a.py, line 1" in refused.stderr) == (True, True)


SERVICE = EMPTY + "[service.web]\nprogram = 'web.py'\nserve = '127.0.0.1:0'\n"


@pytest.mark.slow
async def test_only_a_new_value_of_a_secret_replaces_replicas(client, apply, tmp_path):
    (tmp_path / "shop/web.py").write_text(f"import os\nassert os.environ['KEY'] != 'bad'\n{WEB}")
    (tmp_path / "shop/send.py").write_text("import os\nos.environ['KEY']")
    text = SERVICE + "secrets.KEY = 'key'\nmax_surge = 1\n[queue.q]\nprogram = 'send.py'\nsecrets.KEY = 'key'"
    web, jobs = await client.service("web"), await client.jobs("q")

    async def deploy(value):
        await client.secrets.set("key", value)
        changes = await apply(text, wait=True)
        await jobs.add([value])
        assert all([each.value == each.item async for each in jobs.results()])
        return changes["web"], (await web.state()).version

    assert await deploy("first") == (["create"], 1)
    assert await deploy("first") == (["unchanged"], 1)
    assert await deploy("second") == (["update", "secret key changed"], 2)
    assert await deploy("second") == (["unchanged"], 2)
    for _ in range(2):  # the replica that survives the rollback still has the old value
        with pytest.raises(CommandError, match=r"rolled back.*AssertionError"):
            await deploy("bad")
    await web.remove()


@pytest.mark.slow
async def test_good_file_ends_the_report_of_a_rollback(client, apply):
    await apply(SHOP)
    await apply(SHOP.replace("large.py", "web.py"))
    await (web := await client.service("web")).rollback()
    await apply(SHOP, dry_run=True)
    assert (await web.state()).trouble
    assert await apply(SHOP, wait=True) == all_parts("unchanged")
    assert str(await web.state()) == "ready"


@pytest.mark.slow
@pytest.mark.parametrize("existed", [False, True])
async def test_overtaken_release_fails(client, apply, write, existed):
    if existed:
        await apply(SHOP)
    first = Deployment(client, ApplicationFile(write(SHOP)))
    await first.plan()
    await first.write()
    await (await client.jobs("mails")).pause()
    await apply(SHOP.replace("large.py", "web.py").replace("100MiB", "200MiB"))
    await first.wait_for_services()
    errors = {part.name: each.error for part, each in first.changes.items() if each.error}
    assert "overtaken by version 2" in errors.pop("web")
    assert "memory: 100 MiB -> 200 MiB" in errors.pop("refund")
    assert errors == {}


@pytest.mark.slow
async def test_error_names_the_service_that_holds_the_port_and_its_remedy_works(client, apply):
    with socket.create_server(("127.0.0.1", 0)) as free:
        text = SERVICE.replace(":0", f":{free.getsockname()[1]}")
    await apply(text.replace("service.web", "service.old"), wait=True)
    with pytest.raises(CommandError, match=r"'old' holds port .*ww service rm old"):
        await apply(text, prune=True, wait=True)
    await (await client.service("old")).remove()
    await apply(text, prune=True, wait=True)
    await apply(EMPTY, prune=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    "history", ["recreated", "interrupted", "interrupted and repeated", "after the plan"]
)
async def test_prune_spares_a_queue_that_was_made_by_hand(client, apply, write, monkeypatch, history):
    async def interrupt(*_arguments, **_named):
        raise InterruptedError

    mails, deployment = await client.jobs("mails"), Deployment(client, ApplicationFile(write(QUEUE)))
    await deployment.plan()
    (step,) = deployment._steps
    if history == "recreated":
        await deployment.write()
        await mails.clear()
        await mails.use(**step.call.arguments)
    elif history == "after the plan":
        await mails.use("1")
        await deployment.write()
    else:
        with monkeypatch.context() as patch:
            patch.setattr(type(step.call), "send", interrupt)
            with pytest.raises(InterruptedError):
                await deployment.write()
        await mails.use(**step.call.arguments)
        if "repeated" in history:
            await apply(QUEUE)
    await apply(EMPTY, prune=True, delete_jobs=True)
    assert await mails.has_program()


@pytest.mark.slow
async def test_part_that_a_concurrent_deployment_has_created_is_pruned(client, apply, write, monkeypatch):
    second = Deployment(client, ApplicationFile(write(QUEUE)))

    async def plan_after_the_first(call):
        await apply(QUEUE)
        await Deployment._plan_call(second, call)

    monkeypatch.setattr(second, "_plan_call", plan_after_the_first)
    await second.plan()
    await second.write()
    await apply(EMPTY, prune=True)
    assert not await (await client.jobs("mails")).has_program()


@pytest.mark.slow
async def test_function_takes_the_file_names_that_its_runs_accept(apply):
    text = EMPTY + "[function.refund]\nprogram = 'refund.py'\nfiles = { '/etc/a' = '', './b' = '' }"
    assert await apply(text, dry_run=True) == {"refund": ["create"]}


@pytest.mark.slow
def test_detached_release_that_fails_prunes_nothing(cluster, write):
    cluster.ww("apply", write(QUEUE.replace("shop", "detached")), code=0)
    file = write("name = 'detached'\n[service.broken]\nprogram = 'send.py'")
    failed = cluster.ww("apply", "--prune", "--detach", "--json", file, code=1)
    actions = {each["name"]: each["action"] for each in json.loads(failed.stdout)["parts"]}
    assert actions == {"broken": "create", "mails": "keep"}
    pruned = cluster.ww("apply", "--prune", "--detach", "--json", write("name = 'detached'"), code=0)
    assert [each["action"] for each in json.loads(pruned.stdout)["parts"]] == ["remove"] * 2


@pytest.mark.slow
async def test_deployments_take_turns_and_an_overtaken_one_may_not_prune(client, monkeypatch):
    async def deploy_second():
        async with second.turn():
            await second.announce(will_prune=False)

    first, second = (Turns(ClientAccess(client), "shop") for _ in range(2))
    waits = asyncio.Event()
    monkeypatch.setattr("wetware.cli.apply.turns.note", lambda _text: waits.set())
    async with first.turn():
        task = asyncio.create_task(deploy_second())
        await waits.wait()
        await first.announce(will_prune=True)
        assert await first.finish()
        await first.announce(will_prune=True)
        assert not task.done()
    await task
    assert not await first.finish()
    assert await records(client) == []


@pytest.mark.slow
async def test_deployment_that_has_lost_its_turn_writes_nothing_and_says_so(client):
    turns, work = Turns(ClientAccess(client), "shop"), (await client.reached()).work
    with pytest.raises(BrokenError, match=r"lost its lock on 'shop'.*run `ww apply` again"):  # noqa: PT012 - the block raises
        async with turns.turn():
            [lock] = [item.key async for item in work.items()]
            await work.delete(lock)
            await turns.announce(will_prune=True)
    assert await records(client) == []


def documented(page, language):
    return re.search(f"```{language}\n(.*?)```", (EXAMPLES.parent / "docs" / page).read_text(), re.DOTALL)[1]


@pytest.mark.slow
def test_documented_ci_script_deploys_and_a_broken_release_prunes_nothing(fleet, write):
    data = Path(fleet.env["WW_DATA"])
    fleet.ww("whoami", "--id", code=0)
    fleet.ww("cluster", "key", "create", code=0)
    node = fleet.start("--data", str(fleet.folder / "node"), "--serve", "127.0.0.1:*")
    text = (
        documented("guides/deploying.md", "toml").replace("replicas = 2", "replicas = 1").replace("10s", "1s")
    )
    file = Path(write(text))
    env = fleet.env | {
        "ACCOUNT_KEY": base64.b64encode((data / "account.key").read_bytes()).decode(),
        "CLUSTER_KEY": base64.b64encode((data / "cluster.key").read_bytes()).decode(),
        "MAIL_TOKEN": "token",
        "WW_PEERS": node.address,
        "WW_RUNTIME": str(fleet.folder / "elsewhere"),
    }
    script = f'ww() {{ "{sys.executable}" -m wetware "$@"; }}\n' + documented("guides/deploying.md", "sh")
    output = subprocess.check_output(["/bin/sh", "-c", script], env=env, cwd=file.parent, text=True)
    assert "web: http://127.0.0.1:" in output

    file.with_name("web.py").write_text("import nope\n")
    failed = fleet.ww("apply", "--json", "--prune", write(text.partition("[function")[0]), code=1)
    assert b"rolled back" in failed.stderr
    assert b"done in" not in failed.stderr
    assert b"version 2 was rolled back" in fleet.ww("service", "ls", "web", code=0).stderr
    actions = {each["name"]: each["action"] for each in json.loads(failed.stdout)["parts"]}
    assert actions == {"mails": "unchanged", "mails/digest": "unchanged", "web": "update", "refund": "keep"}


@pytest.mark.slow
def test_commands_roll_back_restart_and_list_an_application(cluster, write):
    for program in ("web.py", "send.py"):
        cluster.ww("apply", write(f"{EMPTY}[service.web]\nprogram = '{program}'\nreplicas = 0"), code=0)
    assert b"of version 1" in cluster.ww("service", "rollback", "web", code=0).stderr
    assert json.loads(cluster.ww("service", "restart", "web", "--json", code=0).stdout)["version"] == 3
    assert cluster.ww("apps", code=0).stdout.split()[-3:] == [b"shop", b"service", b"web"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["queue", "service", "function"])
async def test_keys_of_the_python_api_and_of_the_commands_mean_the_same(client, apply, kind):
    program = "send.py" if kind == "queue" else "refund.py"
    start = f'{EMPTY}[{kind}.part]\nprogram = "{program}"\nnetwork = true\n'
    start += "replicas = 0\n" * (kind == "service")
    spellings = {
        "isolated = true": "isolation = 'process'",
        "memory = '99MiB'\nmax_children = 3": "limits = { children = 3 }\nmemory = '99MiB'",
        "capability = 'f=functions'": "capabilities = { f = 'functions' }",
        "volume = 'photos:/data'": "dirs = { '/data' = 'photos' }",
        "http_secret = 'x-key=key@a.test'": "secret_headers = { 'a.test' = { x-key = 'key' } }",
    }
    if kind != "function":
        spellings |= {
            "secret = 'KEY=key'": "secrets = { KEY = 'key' }",
            "no_fetch = true": "fetch_packages = false",
        }
    spellings |= (
        {"grant = 'executor'": "executor = true"}
        if kind == "service"
        else {"package = 'a'": "packages = ['a']"}
    )
    await client.secrets.set("key", "value")
    await apply(start + "\n".join(spellings))
    assert await apply(start + "\n".join(spellings.values())) == {"part": ["unchanged"]}
    assert "stays isolated" in str(await apply(start))
    assert (await apply(start))["part"][0] == "unchanged"
    for line in ("isolated = false", "isolation = 'shared'"):
        assert 'isolation: "process" -> "shared"' in str(await apply(start + line, dry_run=True))
    await apply(start + "isolation = 'shared'")
    assert 'isolation: "shared" -> ' in str(await apply(start))  # without a mode, it is confined
    assert await apply(start) == {"part": ["unchanged"]}
    with pytest.raises(CommandError, match="limits sets cpu, which another key"):
        await apply(start + "cpu = 1\nlimits = { cpu = 2 }")


@pytest.mark.nightly
async def test_component_is_updated_and_rolled_back_like_any_service(client, apply, tmp_path):
    text = SERVICE.replace("web.py", "web.wat") + "health_path = '/'\nhealth_interval = '0.1s'\n"
    web = await client.service("web")

    async def deploy(answer):
        code = Code()
        _, body, stream = code.begin_response()
        code.write(stream, answer)
        code.finish(body, stream)
        code.lines[:0] = [] if answer else ["unreachable"]
        (tmp_path / "shop/web.wat").write_bytes(code.handler())
        await apply(text, wait=True)

    async def answers():
        return [(await get(each.address)).body for each in (await web.ready()).copies]

    await deploy(b"first")
    assert await answers() == [b"first"]
    await deploy(b"second")
    assert await answers() == [b"second"]
    with pytest.raises(CommandError, match=r"rolled back.*returned 502"):
        await deploy(b"")
    assert await answers() == [b"second"]
    await web.remove()
