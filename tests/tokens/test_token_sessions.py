"""What a node enforces, whatever a gateway sends."""

import asyncio
import contextlib
import json
import time
from types import SimpleNamespace

import pytest
from tiny_wheels import make_wheel
from waiting import until

from wetware import Cluster, Node, Policy, connect
from wetware.base.values import plain_data
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError, LimitError, LocalError, WetwareError
from wetware.guest import keyed
from wetware.host.run_gate import Kind
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import RESERVED_PREFIX
from wetware.schema.accounts_capnp import Accounts
from wetware.schema.gateway_capnp import Gateway
from wetware.tokens import service, stalls
from wetware.tokens.client import TokenAdmin, TokenClient
from wetware.tokens.credentials import Credential
from wetware.tokens.errors import InvalidTokenError, NotFoundError, NotPermittedError
from wetware.tokens.preparation import prepare_templates
from wetware.tokens.registry import Registry
from wetware.tokens.templates import Template
from wetware.wasm.compiling.compiled_cache import CompiledCache
from wetware.wasm.isolation.start_images import StartImages
from wetware.wasm.python import data_package

ENTRIES = {
    "operator": 'grant = "all"',
    "gateway": 'grant = ["gateway"]',
    "ada": 'grant = "tenant"\nlimits = { memory = "128MiB", deadline = 200 }',
    "bob": 'grant = ["tenant", "store"]',
}
ROOMY = 'grant = "tenant"\nlimits = { memory = "512MiB" }'
SHARED = {"accounts": "all", "isolation": "shared"}


@pytest.fixture
async def world(tmp_path):
    keys, runtime = {name: ephemeral_key() for name in ENTRIES}, RuntimeDirectory(tmp_path / "run")

    def policy(**changes):
        tables = [
            f'[accounts."{keys[n].peer}"]\nname = "{n}"\n{text}' for n, text in (ENTRIES | changes).items()
        ]
        return Policy.parse("\n".join(['[login]\npolicy = "only"', *tables]))

    async def login(name):
        return await (await stack.enter_async_context(connect(key=keys[name], runtime=runtime))).reached()

    async def open_session(text):
        return await TokenClient.open(gateway.capability("gateway", Gateway), Credential.parse(text))

    async def session_of(name):
        return await open_session((await admin.create_token(name, name)).secret)

    async with (
        Node(data=tmp_path / "node", blob_dir=tmp_path / "blobs") as node,
        Cluster(node, runtime=runtime, policy=policy()) as cluster,
        contextlib.AsyncExitStack() as stack,
    ):
        gateway, admin = await login("gateway"), TokenAdmin(await login("operator"))
        functions = {each.__name__: each for each in (policy, login, open_session, session_of)}
        yield SimpleNamespace(node=node, cluster=cluster, gateway=gateway, admin=admin, **functions)


@pytest.mark.guarantee("tokens")
async def test_only_hashes_are_stored_where_only_operators_write(world):
    token = await world.admin.create_token("one", "ada")
    [item] = [each async for each in InternalRecords(world.node.features.kv.store.service).items("gateway/")]
    assert token.secret[4:20] not in item.key + item.value.decode()
    bob = await world.login("bob")
    with pytest.raises(WetwareError):
        await bob.store.put(RESERVED_PREFIX + item.key, b"{}")
    for node in bob, world.gateway:
        with pytest.raises(LocalError, match="granted no 'gateway:admin'"):
            TokenAdmin(node)
    with pytest.raises(LocalError, match="does not admit"):
        await world.admin.create_token("stranger")
    with pytest.raises(LocalError, match="nor a name"):
        await world.admin.create_token("one", "eve")


@pytest.mark.guarantee("token-secrets")
async def test_administrator_sets_a_secret_for_one_account_only(world):
    ada, bob = await world.session_of("ada"), await world.session_of("bob")
    await world.admin.set_template("mail", {**SHARED, "secrets": {"KEY": "mail"}})
    await world.admin.secrets("ada").set("mail", "hush")
    assert [await world.admin.secrets(name).names() for name in ("ada", "bob")] == [["mail"], []]
    box = ada.sandboxes[(await ada.sandboxes.create("mail")).id]
    assert (await box.run("import os; os.environ['KEY']")).value == "hush"
    with pytest.raises(WetwareError, match=f"no secret 'mail'.*--account {bob.account}"):
        await bob.sandboxes.create("mail")
    with pytest.raises(NotPermittedError):
        await bob.call("set_secret", account="ada", name="mail", value="forged")
    for account, name, value, problem in [
        ("gateway", "mail", "x", "has no token"),
        ("", "mail", "x", "nor a name"),
        ("bob", f"../{ada.account}/mail", "x", "invalid secret name"),
        ("bob", "mail", "\0", "invalid secret value"),
    ]:
        with pytest.raises(LocalError, match=problem):
            await world.admin.secrets(account).set(name, value)
    await world.admin.secrets("bob").remove("mail")
    assert await world.admin.secrets(ada.account).names() == ["mail"]
    world.cluster.use_policy(world.policy(operator='grant = "tenant"'))
    with pytest.raises(WetwareError):
        await world.admin.secrets("ada").remove("mail")


@pytest.mark.guarantee("gateway-key")
async def test_key_of_a_gateway_reaches_nothing_without_a_token(world):
    token = await world.admin.create_token("one", "ada")
    assert [extra.name for extra in world.gateway.session.extra] == ["gateway"]
    assert not world.gateway.session.exec
    other = Credential.generate()
    for text in other.text, other.access_token("a").replace(other.token, token.id):
        with pytest.raises(InvalidTokenError):
            await world.open_session(text)


@pytest.mark.guarantee("templates")
async def test_request_cannot_carry_a_grant_or_use_the_template_of_another(world):
    await world.admin.set_template("hers", {"accounts": ["ada"]})
    ada, bob = await world.session_of("ada"), await world.session_of("bob")
    assert (await ada.call("templates"), await bob.call("templates")) == (["default", "hers"], ["default"])
    with pytest.raises(NotFoundError, match="no template 'hers'"):
        await bob.call("run", source="1", template="hers")
    with pytest.raises(WetwareError, match="no template 'hers'"):
        await bob.sandboxes.create("hers")
    for extra in {"dirs": {"/": "/"}}, {"network": True}, {"isolation": "shared"}, {"seconds": 0}:
        with pytest.raises(LocalError, match="invalid"):
            await bob.call("run", source="1", **extra)
    for method in "spec", "node", "add_token":
        with pytest.raises(NotPermittedError):
            await bob.call(method)


@pytest.mark.guarantee("templates")
async def test_template_and_policy_both_limit_a_run(world):
    ada = await world.session_of("ada")
    await world.admin.set_template("default", {**SHARED, "env": {"A": "b"}})
    assert (await ada.call("run", source="import os; print(os.environ['A'])"))["stdout"] == "b\n"
    await world.admin.set_template("default", {**SHARED, "step_limits": {"deadline": "50ms"}})
    run = await ada.call("run", source="import time; time.sleep(20)", seconds=100)
    assert run["limit"] == "deadline"
    await world.admin.set_template("default", {**SHARED, "limits": {"memory": "200MiB"}})
    with pytest.raises(LimitError, match="at most 128"):
        await ada.call("run", source="1")
    await world.admin.set_template("default", {**SHARED, "network": True})
    with pytest.raises(LocalError, match="not granted this account network access"):
        await ada.call("run", source="1")


@pytest.mark.guarantee("templates")
async def test_code_is_isolated_unless_its_template_says_otherwise(world):
    ada, before = await world.session_of("ada"), len(world.node.ps())
    assert (await world.node.features.tokens.sandbox_options(ada.account, "")).isolation == "process"
    run = asyncio.create_task(ada.call("run", source="import time; time.sleep(1000)"))
    while len(found := world.node.ps()) == before and not run.done():  # noqa: ASYNC110 - no event
        await asyncio.sleep(0.05)
    assert world.node.find(found[-1].pid).isolated
    run.cancel()
    await until(lambda: len(world.node.ps()) == before)


@pytest.fixture
def extras(tmp_path, monkeypatch):
    """Replace the installed extras with one that has a tiny pandas and scipy, which need a tiny numpy."""
    folder = tmp_path / "extras"
    index = {
        make_wheel(
            folder / "wheels",
            name,
            files={f"{name}.py": "import os; x, mark = 7, os.urandom(8).hex()"},
            requires=needs,
        ).name: needs
        for name, needs in {"numpy": [], "pandas": ["numpy"], "scipy": ["numpy"]}.items()
    }
    (folder / "index").mkdir()
    (folder / "index" / "tiny.json").write_text(json.dumps(index))
    found = SimpleNamespace(submodule_search_locations=[folder])
    monkeypatch.setattr("wetware.wasm.python.data_package.find_spec", lambda _: found)


@pytest.mark.slow
@pytest.mark.usefixtures("extras")
async def test_e2b_interpreter_has_the_extras_unless_the_operator_decides_otherwise(world):
    account, tokens = (await world.session_of("ada")).account, world.node.features.tokens

    async def listed(template="code-interpreter-v1", key="packages"):
        return (await tokens.sandbox_options(account, template)).given.get(key)

    everything = ["numpy", "pandas", "scipy"]
    assert [await listed(), await listed("base"), await listed("")] == [everything, None, None]
    assert not await listed(key="imports"), "the modules would take too much of a low limit"
    world.cluster.use_policy(world.policy(ada=ROOMY))
    assert await listed(key="imports") == ["numpy", "pandas"]
    for table, expected in ({"limits": {"files": "1GiB"}}, everything), ({"packages": []}, []):
        await world.admin.set_template("default", {**SHARED, **table})
        assert [await listed(), await listed("") or None] == [expected, None]
        assert not await listed(key="imports"), "shared mode would ignore the sandbox's variables"
    await world.admin.remove_template("default")
    for allowed, expected in ("pandas", None), ("numpy", ["numpy"]):
        world.cluster.use_policy(world.policy(ada=f'grant = "tenant"\npackages = ["{allowed}"]'))
        assert await listed() == expected
    await world.admin.set_template("base", {**SHARED, "installable": ["NumPy>1", "other"]})
    assert await listed("base", "installable") == ["NumPy>1"]
    await world.admin.set_template("base", {**SHARED, "installable": ["*"]})
    assert await listed("base", "installable") == ["numpy"]


@pytest.mark.usefixtures("extras")
def test_extra_that_does_not_fit_into_the_program_is_left_out_with_a_warning(monkeypatch, caplog):
    sizes = {"numpy": 100 << 20, "pandas": 150 << 20, "scipy": 100 << 20}
    monkeypatch.setattr(data_package, "_unpacked_bytes", lambda path: sizes[path.name.partition("-")[0]])
    assert list(data_package.installed_requirements(sizes)) == ["numpy", "scipy"]
    assert "lacks pandas" in caplog.text


@pytest.mark.slow
@pytest.mark.usefixtures("extras")
async def test_e2b_interpreter_has_only_the_core_packages_if_its_saves_must_stay_small(world, monkeypatch):
    account = (await world.session_of("ada")).account
    monkeypatch.setattr("wetware.tokens.templates.CORE_PACKAGES", {"numpy": ""})

    async def listed(blobs):
        world.cluster.use_policy(world.policy(ada=f'grant = "tenant"\nlimits = {{blobs = "{blobs}"}}'))
        return (await world.node.features.tokens.sandbox_options(account, "code-interpreter-v1")).packages

    assert [await listed("1GiB"), await listed("900MiB")] == [["numpy", "pandas", "scipy"], ["numpy"]]


@pytest.mark.slow
@pytest.mark.usefixtures("extras")
async def test_packages_of_a_template_reach_runs_and_survive_sleep(world):
    await world.admin.set_template("data", {**SHARED, "packages": ["pandas"], "imports": ["pandas"]})
    ada = await world.session_of("ada")
    assert (await ada.call("run", source="import pandas; print(pandas.x)", template="data"))[
        "stdout"
    ] == "7\n"
    sandbox = ada.sandboxes[(await ada.sandboxes.create("data")).id]
    await sandbox.run("import pandas")
    await sandbox.pause()
    assert (await sandbox.run("import numpy; numpy.x + pandas.x")).value == 14


@pytest.mark.slow
@pytest.mark.usefixtures("extras")
async def test_prepared_template_has_its_snapshot_before_the_first_sandbox(world, monkeypatch):
    async def make(self, attempt, *arguments):
        made.append(attempt.home)
        await original(self, attempt, *arguments)

    made, original, service = [], StartImages._make, world.node.features.tokens.service()
    monkeypatch.setattr(StartImages, "_make", make)
    monkeypatch.setattr("wetware.tokens.preparation.MIN_NODE_MEMORY_BYTES", 0)
    world.cluster.use_policy(world.policy(ada=ROOMY, bob=ROOMY))
    token = await world.admin.create_token("one", "bob")
    monkeypatch.setattr("wetware.tokens.preparation.LULL_SECONDS", 0.01)
    service.prepare_templates(world.cluster.policy.names["ada"])
    await service._preparing
    assert made == ["/home/user"]
    bob = await world.open_session(token.secret)
    box = bob.sandboxes[(await bob.sandboxes.create("code-interpreter-v1", env={"HOME": "/home/user"})).id]
    assert ((await box.run("import sys; 'pandas' in sys.modules")).value, len(made)) == (True, 1)


async def test_preparation_of_templates_waits_for_requests_up_to_a_limit(world, monkeypatch):
    async def template(_account, name):
        asked.append(name)
        raise NotFoundError(name)

    asked, kept = [], world.node.features.kept
    monkeypatch.setattr("wetware.tokens.preparation.MIN_NODE_MEMORY_BYTES", 0)
    monkeypatch.setattr("wetware.tokens.preparation.LULL_SECONDS", 0.01)
    async with kept.gate().turn("bob", Kind.RUN):
        preparing = asyncio.create_task(prepare_templates(SimpleNamespace(template=template), kept, "ada"))
        await asyncio.sleep(0.05)
        assert not asked
        monkeypatch.setattr("wetware.tokens.preparation.MAX_DELAY_SECONDS", 0.01)
        await prepare_templates(SimpleNamespace(template=template), kept, "ada")
    await preparing
    assert asked.count("code-interpreter-v1") == 2


@pytest.mark.slow
@pytest.mark.usefixtures("extras")
async def test_user_of_a_template_gets_own_modules_first_and_hints_without_options(world):
    await world.admin.set_template("default", SHARED)
    ada = await world.session_of("ada")
    sandbox = ada.sandboxes[(await ada.sandboxes.create("code-interpreter-v1")).id]
    await sandbox.run("import os; os.mkdir('numpy'); print('x = 1', file=open('scipy.py', 'w'))")
    await sandbox.pause()
    assert (await sandbox.run("import numpy, scipy; [numpy.x, scipy.x]")).value == [7, 1]
    in_child = "import multiprocessing as m; (p := m.Process(target=exec, args=[code])).start(); p.join()"
    assert (await sandbox.run(f"code = 'import scipy; print(scipy.x)'; {in_child}")).stdout == "1\n"
    for source, hint in {
        "import flask": "add it to the template",
        "import lxml": "add it to the template",
        "import torch": "is not available here",
        "open('absent.csv')": "upload the file",
        "import socket; socket.create_connection(('127.0.0.1', 9))": "`network = true`",
    }.items():
        said = (await sandbox.run(source)).stderr
        assert (hint in said, "packages=" in said) == (True, False), said


@pytest.mark.guarantee("shared-imports")
@pytest.mark.slow
@pytest.mark.usefixtures("extras")
async def test_only_the_image_of_the_extras_is_shared_between_accounts(world):
    async def mark(session, template):
        sandbox = session.sandboxes[(await session.sandboxes.create(template)).id]
        assert (await sandbox.run("import sys; 'pandas' in sys.modules")).value
        if session is bob:
            await sandbox.pause()
        return (await sandbox.run("import pandas; pandas.mark")).value

    world.cluster.use_policy(world.policy(ada=ROOMY, bob=ROOMY))
    own = {"accounts": "all", "packages": ["pandas"], "imports": ["numpy", "pandas"]}
    await world.admin.set_template("own", own)
    ada, bob = await world.session_of("ada"), await world.session_of("bob")
    assert await mark(ada, "code-interpreter-v1") == await mark(bob, "code-interpreter-v1")
    assert await mark(ada, "own") == await mark(ada, "own") != await mark(bob, "own")


@pytest.mark.guarantee("shared-imports")
@pytest.mark.slow
@pytest.mark.usefixtures("extras")
async def test_only_the_intact_image_of_the_extras_comes_from_the_disk(world, tmp_path, caplog):
    async def mark_after_restart(template, **env):
        loader.start_images.close()
        loader._start_images = StartImages(loader.run_alone, loader.memory, cache)
        loader._start_images._shared = shared
        sandbox = ada.sandboxes[(await ada.sandboxes.create(template, env=env)).id]
        assert (await sandbox.run("import sys; 'pandas' in sys.modules")).value
        mark = (await sandbox.run("import pandas; pandas.mark")).value
        await sandbox.kill()
        return mark

    loader, cache = world.node._parts[3], CompiledCache(tmp_path / "images")
    shared = loader.start_images._shared
    assert loader.start_images._cache is loader.compiler.cache is not None
    world.cluster.use_policy(world.policy(ada=ROOMY))
    own = {"accounts": "all", "packages": ["pandas"], "imports": ["numpy", "pandas"]}
    await world.admin.set_template("own", own)
    ada = await world.session_of("ada")
    await mark_after_restart("own")
    await mark_after_restart("code-interpreter-v1", HOME="/home/ada")
    assert cache.total_bytes == 0

    first = await mark_after_restart("code-interpreter-v1", PASSWORD="ada's secret")
    (entry,) = cache.directory.glob("*.cwasm")
    assert b"ada's secret" not in entry.read_bytes()
    assert await mark_after_restart("code-interpreter-v1") == first
    assert await mark_after_restart("code-interpreter-v1", HOME="/home/user") != first

    entry.write_bytes(entry.read_bytes().replace(first.encode(), b"0" * len(first)))
    assert await mark_after_restart("code-interpreter-v1") not in (first, "0" * len(first))
    assert "its content is damaged" in caplog.text


@pytest.mark.guarantee("tokens")
async def test_node_limits_an_access_token_to_its_sandbox(world):
    await world.admin.set_template("default", SHARED)
    token = (await world.admin.create_token("one", "bob")).secret
    full = await world.open_session(token)
    first, second = [(await full.sandboxes.create()).id for _ in range(2)]
    narrow = await world.open_session(Credential.parse(token).access_token(first))
    assert (await narrow.sandboxes[first].run("1 + 1")).value == 2
    stranger = await world.session_of("ada")
    for request in [
        narrow.sandboxes[second].info,
        narrow.sandboxes.create,
        narrow.sandboxes.list,
        narrow.sandboxes[first].fork,
        lambda: narrow.call("run", source="1"),
        stranger.sandboxes[first].info,
    ]:
        with pytest.raises(WetwareError):
            await request()


@pytest.mark.guarantee("revoked-tokens")
@pytest.mark.parametrize("how", ["revoke", "deny", "purge", "gateway loses its grant"])
async def test_session_ends_on_the_node(world, how):
    token = await world.admin.create_token("one", "ada")
    session = await world.open_session(token.secret)
    if how == "revoke":
        await world.admin.revoke(token.id)
    elif how == "purge":
        await (await world.login("operator")).session.accounts._as(Accounts).purge(id=token.account)
    else:
        world.cluster.use_policy(
            world.policy(**({"ada": "deny = true"} if how == "deny" else {"gateway": ""}))
        )
    for request in lambda: session.call("templates"), session.sandboxes.list:
        with pytest.raises(BrokenError):
            await request()
    with pytest.raises((InvalidTokenError, BrokenError)):
        await world.open_session(token.secret)


@pytest.mark.guarantee("revoked-tokens")
async def test_node_that_cannot_read_the_store_ends_its_sessions(world, monkeypatch):
    assert service.MAX_UNCONFIRMED_SECONDS < 5
    monkeypatch.setattr(service, "CHECK_INTERVAL_SECONDS", 0.01)
    session, registry = await world.session_of("ada"), world.node.features.tokens.service().registry
    answers = [await registry.tokens()]

    async def answer_once(_):
        return answers.pop() if answers else await asyncio.Event().wait()

    monkeypatch.setattr(service, "MAX_UNCONFIRMED_SECONDS", 0.1)
    monkeypatch.setattr(registry, "find_tokens", answer_once)
    with pytest.raises(BrokenError, match="cannot reach the store"):
        await session.call("ended")


@pytest.mark.guarantee("revoked-tokens")
@pytest.mark.slow
async def test_stall_ends_no_session_and_lets_no_revoked_token_start_work(world, monkeypatch):
    tokens, called = world.node.features.tokens.service(), []
    kept, revoked = await world.session_of("ada"), await world.session_of("bob")
    read, readable = tokens.registry.find_tokens, asyncio.Event()

    async def read_later(ids):
        await readable.wait()
        return await read(ids)

    async def template_names(account):
        called.append(account)
        return []

    monkeypatch.setattr(tokens.registry, "find_tokens", read_later)
    monkeypatch.setattr(tokens.registry, "template_names", template_names)
    await tokens.registry.remove_token(revoked.token)  # as through another node
    ended = asyncio.ensure_future(kept.call("ended"))
    monotonic = time.monotonic
    # To the event loop, this is a stall.
    monkeypatch.setattr(time, "monotonic", lambda: monotonic() + service.MAX_UNCONFIRMED_SECONDS + 1)
    calls = asyncio.gather(kept.call("templates"), revoked.call("templates"), return_exceptions=True)
    await asyncio.sleep(stalls.TICK_SECONDS)
    assert not called
    readable.set()
    answer, refusal = await calls
    assert (answer, called, ended.done()) == ([], [kept.account], False)
    assert "revoked" in str(refusal)
    ended.cancel()


@pytest.mark.slow
async def test_node_stops_checking_a_token_whose_sessions_were_released(world):
    await (await world.session_of("ada")).call("templates")
    tokens = world.node.features.tokens.service()
    await until(tokens._watching.done)
    assert not tokens._membranes


def test_invalid_templates_are_refused():
    for table, reason in [
        ({}, "who may use it"),
        ({"accounts": "ada"}, "list of strings"),
        ({**SHARED, "http": ["*"]}, "no key 'http'"),
        ({**SHARED, "network": ["a.test"]}, "true or false"),
        ({**SHARED, "isolation": "none"}, "invalid isolation"),
        ({**SHARED, "limits": {"memory": "lots"}}, "memory"),
        ({**SHARED, "step_limits": {"cpu": 0}}, "limit of 0"),
        ({**SHARED, "packages": ["/etc"]}, "invalid requirement"),
        ({**SHARED, "installable": ["a b"]}, "invalid requirement"),
        ({**SHARED, "idle": []}, "invalid idle"),
        ({**SHARED, "where": ["gpu"]}, "invalid condition"),
    ]:
        with pytest.raises(LocalError, match=reason):
            Template.parse(table)


async def test_templates_that_format_6_accepted_still_open(world):
    store = world.node.features.kv.store
    brief = {"idle": True, "limits": {"cpu": True}}
    for name, table in {"brief": brief, "unusable": {"env": {"A=B": "c"}}}.items():
        await InternalRecords(store.service).put(
            f"gateway/templates/{name}", plain_data.encode(SHARED | table)
        )
    registry = Registry(store, world.policy())
    assert {"brief", "unusable"} <= set(await registry.template_names("ada"))
    assert (await registry.template("ada", "brief")).sandbox.idle == 1
    assert (await registry.template("ada", "brief")).given_limits.cpu == 1
    with pytest.raises(LocalError, match="a b"):
        await registry.set_template("new", {**SHARED, "imports": ["a b"]})


class Tally:
    def __init__(self):
        self.count = 0

    def add(self):
        self.count += 1
        return f"{keyed.key()} {self.count}"

    def reset(self):
        self.count = 0


@pytest.mark.slow
async def test_template_grants_a_durable_actor_of_the_account_that_uses_it(world):
    granted = {"one": {"actor": "Tally/a/b", "only": ["add"]}, "every": "actor:Tally"}
    await world.admin.set_template("default", {**SHARED, "capabilities": granted})
    await (await world.login("bob")).actors.register(Tally)
    bob = await world.session_of("bob")
    assert sorted((await bob.call("describe_template", template=""))["capabilities"]) == ["every", "one"]
    run = await bob.call("run", source="print(await one.add(), await every['c'].add())\nawait one.reset()")
    assert (run["stdout"], run["repeatable"]) == ("a/b 1 c 1\n", False)
    assert "reset was not granted" in run["stderr"]

    box = bob.sandboxes[(await bob.sandboxes.create("")).id]
    assert (await box.run("await one.add()")).value == "a/b 2"
    await box.pause()
    assert (await box.run("await every['a/b'].add()")).value == "a/b 3"
    offline = bob.sandboxes[(await bob.sandboxes.create("", internet=False)).id]
    assert "NameError" in (await offline.run("one")).stderr

    other = await (await world.session_of("ada")).call("run", source="await one.add()")
    assert "'Tally' is not registered" in other["stderr"]
    with pytest.raises(LocalError, match="invalid key"):
        await world.admin.set_template("default", {**SHARED, "capabilities": {"one": "actor:Tally/"}})
