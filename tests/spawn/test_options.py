"""Every option takes effect on every path, or is refused by name."""

import asyncio
import inspect
import json
import pydoc
import re
import runpy
from collections import UserDict, deque
from pathlib import Path

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from spawn_paths import MARKER, PATHS, spawn_paths
from tenant_cluster import SLEEPER

from wetware import AsyncSandbox, Node, Sandbox, Usage
from wetware.api.sandbox_options import SandboxOptions
from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.client.remote import RemoteProcess
from wetware.client.specs import RemoteActorSpec
from wetware.errors import WetwareError
from wetware.host.specs import NodeActorSpec
from wetware.sandbox import packages, run
from wetware.sandbox.session import launcher
from wetware.sandbox.specs import InterpreterSpec, RunSpec, SessionSpec
from wetware.schema.capstore_capnp import CapStore_Server
from wetware.services.reuse_labels import label_with_grants
from wetware.services.volumes import VolumeServer
from wetware.spawn.options import Kind, Options, Role, accepted_by, changed, check_values, parse, with_role
from wetware.spawn.spec import ChildActorSpec
from wetware.wasm.python.bundle import SHELL_SOURCE_PREFIX
from wetware.work.node import names
from wetware.work.specs import ActorClassSpec, FunctionSpec, JobSpec, ServiceSpec
from wetware.work.stored_spec import read_stored_spec, stored_spec

ROOT = Path(__file__).parents[2]
SESSIONS = ("start", "keep", "remote_start", "remote_keep")
KIND_OF_PATH = {
    "local": Kind.SPAWN,
    "remote": Kind.REMOTE_SPAWN,
    "guest": Kind.GUEST_SPAWN,
    **dict.fromkeys(("run", "pool"), Kind.RUN),
    **dict.fromkeys(("job", "application_file"), Kind.QUEUE),
    "service": Kind.SERVICE,
    "function": Kind.FUNCTION,
    "template": Kind.TEMPLATE,
    **dict.fromkeys(SESSIONS, Kind.INTERPRETER),
}
OF_A_PROCESS = accepted_by(~(Kind.SANDBOX | Kind.ACTORS | Kind.TEMPLATE))
"""The other options say which sandbox or actor it is, and how long it lives. Their features test them."""
NOT_IN_A_PLAN = {"typed", "network", "secret_headers", "serve", "detached", "cid", "reported_errors"}
"""Their effect needs a server, a second party or typed values. Here, only their refusals are tested."""
EXCEPTIONS = {
    **{(path, name): "refused" for path in ("start", "remote_start") for name in ("packages", "imports")},
    **{
        (path, name): "none"
        for path in ("keep", "remote_keep")
        for name in ("values", "files", "packages", "imports")
    },
    ("template", "installable"): "none",
}
"""As documented: a resumed session keeps what it was created with, and a single run installs nothing."""
TALKER = b"""(module
  (import "wasi_snapshot_preview1" "fd_read" (func (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1) (func (export "_start")))"""
"""A program without these imports would be refused all capabilities."""
REFUSAL = (WetwareError, TypeError)


@pytest.mark.slow
def test_derived_files_are_up_to_date():
    files = runpy.run_path(str(ROOT / "tools/write_options.py"))["generated_files"]()
    assert [path.name for path, content in files.items() if path.read_text() != content] == [], (
        "run `python3 make.py options`"
    )


@pytest.mark.parametrize(
    ("kind", "declared"),
    [
        (Kind.SANDBOX, SandboxOptions),
        (Kind.INTERPRETER, InterpreterSpec),
        (Kind.RUN, RunSpec),
        (Kind.AGENT, SessionSpec),
        (Kind.SPAWN | Kind.ACTOR, NodeActorSpec),
        (Kind.REMOTE_SPAWN | Kind.ACTOR, RemoteActorSpec),
        (Kind.GUEST_SPAWN | Kind.GUEST_ACTOR, ChildActorSpec),
        (Kind.QUEUE, JobSpec),
        (Kind.SERVICE, ServiceSpec),
        (Kind.FUNCTION, FunctionSpec),
        (Kind.DURABLE_ACTOR, ActorClassSpec),
    ],
)
def test_type_checkers_see_exactly_the_options_of_a_kind(kind, declared):
    assert declared.__annotations__.keys() == accepted_by(kind)


@pytest.mark.parametrize("sandbox", [Sandbox, AsyncSandbox])
def test_help_shows_and_describes_each_parameter_of_a_sandbox(sandbox):
    assert [*inspect.signature(sandbox).parameters] == [*accepted_by(Kind.SANDBOX), "options"]
    shown = pydoc.plain(pydoc.render_doc(sandbox))
    assert [
        name for name in accepted_by(Kind.SANDBOX) if not re.search(rf"\|  +{name}: [A-Z`\"]", shown)
    ] == []


def test_options_are_frozen_and_remember_what_was_given():
    options = parse(Kind.RUN, {"isolation": "shared", "env": None}, "run")
    assert ([*options.given], options.args) == (["isolation", "env"], ())
    assert [*changed(options, args=["a"], isolation="process").given] == ["isolation", "env", "args"]
    with pytest.raises(AttributeError, match="cannot assign"):
        options.isolation = "process"


@pytest.mark.parametrize(
    ("kind", "given", "mode"),
    [
        (Kind.RUN, {}, None),
        (Kind.SANDBOX, {}, None),
        (Kind.AGENT, {"isolation_label": ""}, None),
        (Kind.SANDBOX, {"isolation": "shared"}, "shared"),
        (Kind.SANDBOX, {"isolation_label": "ada"}, "account"),
    ],
)
def test_default_of_a_kind_yields_to_a_mode_and_to_a_label(kind, given, mode):
    assert label_with_grants(parse(kind, given, "f")).isolation == mode


def test_default_of_stored_work_applies_when_it_is_read_and_is_never_written():
    assert (stored := stored_spec(parse(Kind.TEMPLATE, {}, "template"))) == {}
    assert read_stored_spec(stored, Kind.TEMPLATE).isolation == "process"


def test_roles_that_decide_security_are_as_reviewed():
    grants = {"capabilities", "grants", "http", "tcp", "network", "installable", "secrets", "secret_headers"}
    assert with_role(Role.GRANT) >= grants | {"executor", "cap_store", "view", "public_ports"}
    assert with_role(Role.OFFLINE) == {"secrets"}


@pytest.mark.parametrize("name", with_role(Role.GRANT))
@pytest.mark.parametrize("by_name", [False, True])
def test_runs_that_differ_in_any_grant_share_no_worker(name, by_name):
    labels = [
        label_with_grants(Options(isolation="account", **given), by_name=by_name).reuse_label
        for given in ({}, {name: True}, {name: ["a"]}, {name: ["b"]})
    ]
    assert all(labels)
    assert len({*labels}) == len(labels)


@pytest.mark.parametrize("value", [8080, None, b"hidden", "hidden\0", "hidden\udc80"])
def test_invalid_variable_is_named_without_its_value(value):
    with pytest.raises(WetwareError, match=r"^invalid env\['PORT'\](?!.*hidden)"):
        check_values({"env": {"PORT": value}})


class Code(str):
    """An expression that the guest's driver puts into its source."""

    __slots__ = ()
    __repr__ = str.__str__


async def samples(world, path, seen):
    """Return a valid value of each option, a test for its effect, and the other options that it needs."""
    kind = KIND_OF_PATH[path]
    stored = kind in Kind.STORED
    (folder := world.folder / "granted").mkdir()
    (folder / "a").write_text("a")
    blob = str(await world.node.blobs.put(folder))
    await world.client.secrets.set("key", "value")
    other = await (world.remote if path == "remote" else world.node).spawn(SLEEPER)
    objects, usage = {"shop": "cluster/shop" if stored else lambda: 1}, Usage()
    if stored:  # or the work would wait for a worker
        await world.node.cap_store.set("cluster/shop", lambda: 1)
    if path == "guest":
        world.base.update(cap_store=True, capabilities={"data": VolumeServer(folder, (), writable=False)})
        objects, folder = Code("{'shop': lambda: 1}"), "data"

    def has(key, entry=None):
        return lambda plan: bool(plan.get(key)) and (entry is None or entry in plan[key])

    def sent(text):
        return lambda plan: text in repr((seen, plan.get("stdin")))

    def step_cpu(plan):
        return plan["limits"].cpu == 7 if stored else world.step_limits.cpu == 7

    return {
        "args": (["word"], has("args", "word")),
        "name": ("given", has("name", "given")),
        "env": ({"A": "b"}, has("env", "A")),
        "stdin": (b"the input" if kind in Kind.SPAWNS else "the input", sent("the input")),
        "stdout": ("pipe", lambda plan: "pipe" in repr(plan.get("stdout")).lower()),
        "stderr": ("pipe", lambda plan: "pipe" in repr(plan.get("stderr")).lower()),
        "on_output": (seen.append, sent("append")),
        "timeout": ("77s", lambda plan: re.search(r"deadline\W+77", repr(plan.get("limits")))),
        "values": ({"a": "the value"}, sent("the value")),
        "files": ({"a": "the file"}, sent("the file")),
        "packages": (["tiny"], sent("'tiny'")),
        "imports": (["decimal"], sent("'decimal'")),
        "installable": (["tiny"], has("capabilities", INSTALLER_NAME)),
        "shell": (True, lambda plan: json.dumps(SHELL_SOURCE_PREFIX)[1:-1].encode() in plan["stdin"]),
        "cwd": ("/the/folder", sent("/the/folder"), ("shell", True)),
        "pool_processes": (3, lambda plan: "3" in plan["env"].values()),
        "limits": (
            {"descriptors": 33},
            lambda plan: re.search(r"descriptors\W+33", repr(plan.get("limits"))),
        ),
        "step_limits": ({"cpu": 7}, step_cpu),
        "isolation": ("process", has("isolated")),
        "isolation_label": ("alice", lambda plan: plan.get("isolated") and plan.get("worker_label")),
        "dirs": ({"/data": blob if stored else folder}, has("dirs")),
        "capabilities": (objects, has("capabilities", "shop")),
        "call_in": ("thread", sent("('thread',)")),
        "call_timeout": ("77s", sent("77.0)"), ("capabilities", objects)),
        "http": (["a.test"], has("capabilities", "http")),
        "tcp": (["a.test:1"], has("capabilities", "tcp")),
        "secrets": ({"KEY": "key"}, lambda plan: plan["env"].get("KEY") == "value"),
        "executor": (True, has("executor")),
        "cap_store": (True, has("cap_store")),
        "view": (True, has("view")),
        "parent": (other, lambda plan: getattr(plan.get("parent"), "pid", 0) == other.pid),
        "link": (
            True if path == "guest" else other,
            lambda plan: plan.get("link") or sent(repr(other))(plan),
        ),
        "numbered": (True, has("numbered")),
        "channel": ("none", has("channel", "none")),
        "raw": (True, lambda plan: not plan.get("connect")),
        "trace": (print, has("trace")),
        "usage": (usage, lambda plan: plan.get("usage") or usage.cpu),
    }


@pytest.fixture
def seen(monkeypatch):
    """The arguments of the calls that use the options which do not reach the executor."""
    calls = []

    def spy(module, name):
        real = getattr(module, name)

        def record(*arguments, **more):
            calls.append(repr(tuple(getattr(each, "given", each) for each in arguments)))
            return real(*arguments, **more)

        monkeypatch.setattr(module, name, record)

    async def plain_program(*arguments, **_):
        calls.append(repr(arguments))
        return run.SNIPPET_RUNNER_PROGRAM

    monkeypatch.setattr(packages, "program_with_packages", plain_program)
    for module, name in (run, "initial_request"), (launcher, "initial_request"), (run, "ActiveRun"):
        spy(module, name)
    spy(run, "CallPlace")
    spy(launcher, "CallPlace")
    spy(RemoteProcess, "link")
    spy(names, "NamedObject")
    return calls


async def outcome(world, path, name, options, has_effect=None):
    try:
        plan = await world.plan(path, **options)
    except REFUSAL as error:
        # The list of valid options, which follows the semicolon, would name nearly anything.
        return "refused" if name in str(error).partition("; its options")[0] else repr(error)
    return "effect" if has_effect and has_effect(plan) else "none"


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize(
    "path",
    [
        pytest.param(path, marks=() if path in ("local", "remote", "job") else pytest.mark.nightly)
        for path in PATHS
        if path != "command_line"
    ],
)
async def test_every_option_takes_effect_or_is_refused_by_name(path, tmp_path, seen, monkeypatch):
    monkeypatch.setattr("spawn_paths.EMPTY", TALKER)
    accepted, wrong = accepted_by(KIND_OF_PATH[path]), {}
    async with spawn_paths(tmp_path) as world:
        valid = await samples(world, path, seen)
        assert valid.keys() | NOT_IN_A_PLAN == OF_A_PROCESS
        absent = await world.plan(path)
        assert not [name for name in accepted & valid.keys() if valid[name][1](absent)]
        for name in sorted(OF_A_PROCESS, key="link".__eq__):  # last, since it ends the linked process
            cells = [([[1.5]], None, (), {"refused"})]
            if name not in accepted:
                cells = [("a", None, (), {"refused"})]
            elif name in valid:
                value, has_effect, *more = valid[name]
                # A file's number stands for its text, as on the command line, and "0" is a valid label.
                is_text = (path, name) == ("application_file", "isolation_label")
                cells.append((0, has_effect, (), {"effect"} if is_text else {"refused", "none"}))
                cells.append((value, has_effect, more, {EXCEPTIONS.get((path, name), "effect")}))
            for value, has_effect, more, expected in cells:
                seen.clear()
                found = await outcome(world, path, name, {name: value, **dict(more)}, has_effect)
                if found not in expected:
                    wrong[f"{name}={value!r:.30}"] = found
    assert not wrong, str(wrong)


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_resumed_session_keeps_its_arguments_unless_it_gets_new_ones(tmp_path):
    async with Node(data=tmp_path) as node:
        async with node.interpreter(name="first", args=["a"]) as python:
            saved = await python.save()
        for options, expected in ({"name": "second"}, ["second", "a"]), ({"args": ["b"]}, ["first", "b"]):
            async with node.interpreter(start=saved.cid, **options) as python:
                assert (await python.run("import sys; sys.argv")).value == expected


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("command", ["job use q", "service run s -d", "function start --name f"])
async def test_every_kind_of_work_can_be_isolated_from_the_command_line(command, tmp_path):
    source = "item" if "job" in command else "async def f(): await sleep(3600)"
    (program := tmp_path / "a.py").write_text(source)
    async with spawn_paths(tmp_path) as world, asyncio.timeout(120):
        world.name, world.started = "isolated", asyncio.Future()
        await world.ww(*command.split(), "--isolated", f"--env={MARKER}=isolated", program)
        await (await world.client.jobs("q")).add(["a"])
        assert (await world.started)["isolated"]
        while "function" in command and not await world.remote.work.get("functions/state/f"):  # noqa: ASYNC110 - no event
            await asyncio.sleep(0.05)  # until it is suspended


def test_label_follows_the_content_of_a_collection_of_hosts():
    def label(hosts):
        return label_with_grants(Options(isolation="account", http=hosts)).reuse_label

    before = label(hosts := deque(["a.test"]))
    hosts.append("b.test")
    assert before == label({"a.test": 1}.keys()) != label(hosts) == label(["b.test", "a.test"])


def test_capability_that_is_also_a_collection_is_compared_by_identity():
    class Names(CapStore_Server, UserDict):
        __eq__, __hash__ = object.__eq__, object.__hash__
        get = set = None

    stores = Names(a="b"), Names(a="b")
    labels = {label_with_grants(Options(isolation="account", cap_store=each)).reuse_label for each in stores}
    assert len(labels - {""}) == 2
