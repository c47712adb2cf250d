"""`ww apply`: the application file, and its deployment on a node."""

import base64
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import EXAMPLES, WAIT_SECONDS, Fleet

import wetware
from wetware.admin.command_error import CommandError
from wetware.cli.apply.application_file import ApplicationFile
from wetware.cli.apply.deployment import Deployment
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.kv.client import Store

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
        (EMPTY + "[services.web]", "line 2: services: .* did you mean 'service'"),
        (EMPTY + "[[queue]]", r"line 2: .*\[queue.NAME\]"),
        (EMPTY + "[queue.a]", "line 2: queue.a: the program is missing"),
        (EMPTY + 'queue."a.b".program = "no.py"', "line 2: .*'no.py' does not exist"),
        (EMPTY + 'secrets = { mail = "value" }', "line 2: .*list of names"),
        (QUEUE + "env = '''A=\n[x]\nmemry = 1'''\nmemry = 1", "line 7: .* did you mean 'memory'"),
        (QUEUE + "max-attempts = 0\nkeep = 'long'", "line 4: .*range.*\n.*line 5: .*long"),
        (QUEUE + "network = 'false'", "line 4: .*true or false"),
        (QUEUE + "memory = [1]", "line 4: .*not a list"),
        (QUEUE + "isolation = 'none'", "line 4: .*invalid isolation"),
        (QUEUE + "isolation = 'shared'\nisolated = true", "line 4: .*isolated sets the same"),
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
        fleet.start("--data", str(fleet.folder / "node"), "--serve", "127.0.0.1:*")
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
    async def apply(text, *, dry_run=False, prune=False, delete_jobs=False):
        deployment = Deployment(client, ApplicationFile(write(text)))
        await deployment.plan()
        if not dry_run:
            await deployment.write()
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
        ("capability = { a = 'qeue:b' }", "line 15: "),
        ("serve = '127.0.0.1:0'\nhealth_path = 'up'", "line 16: "),
        ("[queue.mails.schedule.b]\ncron = 'often'", "line 16: "),
        ("[queue.mails.schedule.b]\ncron = '@daily'\nzone = 'Mars'", "line 17: "),
        ("[queue.mails.schedule.b]\ncron = '@daily'\nitem = 2026-01-01", "line 1[57]: "),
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
async def test_capability_for_a_missing_queue_gets_a_warning(apply):
    planned = await apply(SHOP + "capability = { a = 'queue:mails', b = 'queue:mials' }", dry_run=True)
    assert planned["web"] == ["create", "warning: no queue 'mials' in the file or the cluster"]
    await apply(QUEUE)
    planned = await apply(EMPTY + "[queue.b]\nprogram = 'send.py'\ncapability.a = 'queue:mails'", prune=True)
    assert planned["mails"] == ["remove", "warning: b still has a capability for it"]


@pytest.mark.slow
async def test_folders_and_webassembly_are_programs_and_syntax_errors_warn(apply, tmp_path, capsys):
    (tmp_path / "shop/data/__main__.py").write_text("pass")
    (tmp_path / "shop/a.wat").write_text('(module (func (export "_start")))')
    (tmp_path / "shop/web.py").write_text("def (")
    text = EMPTY + "service.a.program = 'data'\nqueue.b.program = 'a.wat'\nservice.c.program = 'web.py'"
    assert await apply(text, dry_run=True) == {name: ["create"] for name in "abc"}
    assert "web.py may not run: invalid syntax (line 1)" in capsys.readouterr().err


def documented(page, language):
    return re.search(f"```{language}\n(.*?)```", (EXAMPLES.parent / "docs" / page).read_text(), re.DOTALL)[1]


@pytest.mark.slow
def test_documented_ci_script_deploys_and_a_broken_release_prunes_nothing(fleet, write):
    data = Path(fleet.env["WW_DATA"])
    fleet.ww("whoami", "--id", code=0)
    fleet.ww("cluster", "key", "create", code=0)
    node = fleet.start("--data", str(fleet.folder / "node"), "--serve", "127.0.0.1:*")
    text = documented("deploying.md", "toml").replace("replicas = 2", "replicas = 1").replace("10s", "1s")
    file = Path(write(text))
    env = fleet.env | {
        "ACCOUNT_KEY": base64.b64encode((data / "account.key").read_bytes()).decode(),
        "CLUSTER_KEY": base64.b64encode((data / "cluster.key").read_bytes()).decode(),
        "MAIL_TOKEN": "token",
        "WW_PEERS": node.address,
        "WW_RUNTIME": str(fleet.folder / "elsewhere"),
    }
    script = f'ww() {{ "{sys.executable}" -m wetware "$@"; }}\n' + documented("deploying-from-ci.md", "sh")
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
def test_rollback_command_names_the_version(cluster, write):
    for program in ("web.py", "send.py"):
        cluster.ww("apply", write(f"{EMPTY}[service.web]\nprogram = '{program}'\nreplicas = 0"), code=0)
    assert b"of version 1" in cluster.ww("service", "rollback", "web", code=0).stderr


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["queue", "service", "function"])
async def test_keys_of_the_python_api_and_of_the_commands_mean_the_same(client, apply, kind):
    start = f'{EMPTY}[{kind}.part]\nprogram = "refund.py"\nnetwork = true\n' + "replicas = 0\n" * (
        kind == "service"
    )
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
    assert await apply(start) == {"part": ["unchanged"]}
    with pytest.raises(CommandError, match="limits sets cpu, which another key"):
        await apply(start + "cpu = 1\nlimits = { cpu = 2 }")
