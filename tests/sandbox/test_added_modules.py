"""A snippet imports a newly installed native module, and keeps its variables."""

import asyncio
import errno
import math
import os
import re
import secrets
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from session_parts import steps_of
from tenant_cluster import TENANT, tenant_cluster
from test_installed_modules import (  # noqa: F401 - fixtures
    CONFINED,
    LIBRARY,
    MODES,
    SITE,
    TAG,
    USE,
    module,
    python,
    shapes,
    unpack,
)
from test_installing import index  # noqa: F401 - a fixture
from test_real_pip import needs_shell
from tiny_wheels import make_wheel
from waiting import until

from wetware import Dir
from wetware.agents.async_session import AsyncSession
from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.host.process import Process
from wetware.kept.client import RelayedSandbox
from wetware.kept.node.ledger_place import LedgerPlace
from wetware.process.reasons import Limit
from wetware.sandbox.session import command_links, module_links
from wetware.sandbox.session.owner import SessionOwner
from wetware.sandbox.session.step_parts import MAX_LINKS_PER_STEP
from wetware.sandbox.snapshots import paid_links
from wetware.sandbox.snapshots.session_store import SessionStore
from wetware.wasm.loading import added_modules
from wetware.wasm.python import data_package
from wetware.wasm.runtime.engine import wat_to_wasm

# ruff: noqa: F811 - fixtures

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

REMEMBER = "numbers = (n for n in range(99)); next(numbers)"  # it cannot be pickled
INSTALLED = r"Successfully installed shapes-1\.0( wetware-compression-\S+)?\n"  # the extra `data` adds that
BOTH = f"{USE}; next(numbers)"
THROWING = "_throwing.cpython-314-wasm32-wasi.so"
LONG = {"step_limits": {"deadline": 900}}


async def unpack_library(session, name, content):
    folder = f"{SITE}/{name.partition('.')[0].replace('/', '_')}-1.dist-info"
    await session.files.write(f"{SITE}/{name}", content)
    await session.files.write(f"{folder}/WHEEL", f"Tag: {TAG}\n")
    await session.files.write(f"{folder}/RECORD", f"{name},,\n")


async def check_both(session, number=1):
    result = await session.run(BOTH, timeout=900)
    assert (result.stdout, result.stderr, result.value) == ("42\n", "", number)


def library(fields="", static_bytes=16):
    return wat_to_wasm(f"(module (@dylink.0 (mem-info (memory {static_bytes} 2))) {fields})".encode())


@pytest.fixture(autouse=True)
def no_notice(monkeypatch):
    """Whether a link is slow enough for its notice depends on the machine."""
    monkeypatch.setattr(module_links, "NOTICE_SECONDS", math.inf)


@pytest.fixture
def slow_compiler(monkeypatch, no_notice):
    """Delays all links until `finish` is set, and gives the notice at once."""
    compiler = SimpleNamespace(begun=asyncio.Event(), finish=asyncio.Event(), calls=0, cancelled=0)
    original = paid_links.with_new_modules

    async def delayed(*arguments):
        compiler.calls += 1
        compiler.begun.set()
        try:
            await compiler.finish.wait()
        except asyncio.CancelledError:
            compiler.cancelled += 1
            raise
        return await original(*arguments)

    monkeypatch.setattr(paid_links, "with_new_modules", delayed)
    monkeypatch.setattr(module_links, "NOTICE_SECONDS", 0)
    return compiler


@pytest.fixture
def links(monkeypatch):
    """The processes whose snapshots were given to the linker."""
    calls, original = [], SessionStore.with_new_modules

    async def counted(store, process, saved):
        calls.append(process)
        return await original(store, process, saved)

    monkeypatch.setattr(SessionStore, "with_new_modules", counted)
    return calls


@pytest.mark.parametrize("isolation", ["shared", "account", "process"])
@pytest.mark.usefixtures("shapes")
async def test_snippet_after_an_installation_has_the_module_its_variables_and_open_files(node, isolation):
    async with node.interpreter(installable=["shapes"], isolation=isolation, **LONG) as session:
        await session.run(f"{REMEMBER}; log = open('log', 'w'); log.write('a')")
        assert (await session.commands.run(["python", "-m", "pip", "install", "shapes"])).ok
        await check_both(session)
        threaded = "import threading as t; (it := t.Thread(target=lambda: print(shapes.area(2, 3)))).start()"
        result = await session.run(f"{threaded}; it.join(); log.write('b'); log.close(); open('log').read()")
        assert (result.stdout, result.value, session.losses) == ("6\n", "ab", ())


@pytest.mark.usefixtures("shapes")
async def test_transaction_keeps_its_lock_across_a_link(node):
    connect = "import sqlite3; db = sqlite3.connect('a.db', timeout=0)\n"
    async with node.interpreter(installable=["shapes"], **LONG) as session:
        assert (await session.run(f"{connect}db.execute('begin exclusive')\nNone")).ok
        assert (await session.run("%pip install shapes\nimport shapes")).ok
        other = await session.commands.run(["python", "-c", f"{connect}db.execute('create table t(x)')"])
        assert "database is locked" in other.stderr


@pytest.mark.parametrize(
    ("line", "options"),
    [
        ("%pip install shapes", {"isolation": "process"}),
        ("import sys\n!{sys.executable} -m pip \\\n  install shapes", {"typed": True}),
        ("!pip install shapes", {"limits": {"subprocesses": 0}}),
    ],
    ids=["magic", "typed", "built-in pip"],
)
@pytest.mark.usefixtures("shapes")
async def test_cell_imports_what_its_earlier_line_has_installed(node, line, options):
    cell = f"open('first', 'w').close(); print(given)\n{line}\nopen('second', 'w').close()\n{BOTH}"
    async with node.interpreter(installable=["shapes"], **options, **LONG) as session:
        await session.run(REMEMBER)
        streamed = []
        result = await session.run(cell, values={"given": "tea"}, on_output=streamed.append)
        assert (result.value, result.stderr) == (1, "")
        assert result.stdout.startswith("tea\n")
        assert re.search(rf"{INSTALLED}42\n\Z", result.stdout)
        assert "".join(streamed) == result.stdout
        assert {"first", "second"} <= result.files.keys()


@pytest.mark.usefixtures("shapes")
async def test_parts_of_a_cell_share_its_line_numbers_syntax_check_and_limits(node):
    async with node.interpreter(installable=["shapes"], limits={"output": 5000}, **LONG) as session:
        invalid = await session.run("ran = 1\n%pip install shapes\n)")
        assert (invalid.error.name, (await session.run("'ran' in globals()")).value) == ("SyntaxError", False)
        failed = await session.run("def f(): return 1 / 0\n%pip install -q shapes\nimport shapes\nf()")
        assert ", line 4, in <module>\n    f()" in failed.stderr
        assert "def f(): return 1 / 0" in failed.stderr
        # Each of these has new metadata, so it pauses after its first line.
        change = f"open('{SITE}/{{0}}.dist-info/RECORD', 'w').write('{{0}}.so,,')\n%pip list -q".format
        for name in "a", "b":
            await session.files.write(f"{SITE}/{name}.dist-info/WHEEL", TAG)
        streamed = []
        loud = await session.run(
            f"print('x' * 3000); {change('a')}\nprint('y' * 3000)", on_output=streamed.append
        )
        assert len("".join(streamed)) == 5000
        assert (loud.reason.which, len(loud.stdout + loud.stderr)) == ("output", 5000)
        await session.files.write(f"{SITE}/c.dist-info/WHEEL", TAG)
        slow = f"import time; time.sleep(5); {change('c')}\ntime.sleep(5)"
        assert (await session.run(slow, timeout=9)).reason == Limit("deadline", 9, 9)


@MODES
async def test_later_modules_share_the_runtime_of_preloaded_and_earlier_ones(
    node, module, python_extension, tmp_path, isolation
):
    granted = {"first/__init__.py": "", "first/_area.cpython-314-wasm32-wasi.so": module}
    make_wheel(tmp_path, "first", files=granted, tag=TAG)
    options = {"packages": ["first", tmp_path], "imports": ["first._area"], "isolation": isolation, **LONG}
    async with node.interpreter(**options) as session:
        await session.run(f"{REMEMBER}; from first._area import area; import venv; venv.create('/v')")
        await unpack_library(session, f"plain/{THROWING}", python_extension("_throwing").read_bytes())
        assert (await session.run("from plain._throwing import caught; caught('own')")).value == "own error"
        await unpack_library(session, THROWING, python_extension("_throwing", "-DSTREAMS").read_bytes())
        await unpack(session, module)
        await check_both(session)
        uses = (
            "import _throwing as t; [area(2, 3), caught('library'), *map(t.caught, ['library', 'streams'])]"
        )
        thrown = "logic: stoi: no conversion"
        assert (await session.run(uses)).value == [6, thrown, thrown, "1.5 ff"]
        modules = steps_of(session).process.fiber.program.runner.parts.modules
        assert len(set(modules.values())) == len(modules)  # there is one copy of the support library
        # This command has no installed modules, and starts from the image that lacks them.
        source = "from first._area import area; print(area(2, 4))"
        assert await python(session, source, "/v/bin/python") == "8\n"


@pytest.mark.nightly
@pytest.mark.usefixtures("shapes")
async def test_session_with_preloaded_pandas_keeps_its_tables(node):
    if not data_package.installed_folders(data_package.PREPARED_LIBRARIES_FOLDER):
        pytest.skip("the extra `data` is not installed")
    options = {"packages": ["pandas"], "imports": ["pandas"], "installable": ["shapes"], **LONG}
    async with node.interpreter(**options) as session:
        await session.run("import pandas; table = pandas.DataFrame({'a': [6, 1], 'b': [7, 2]})")
        source = "import shapes; [shapes.area(*map(int, row)) for row in table.sort_values('a').values]"
        result = await session.run(f"%pip install shapes\n{source}")
        assert result.value == [2, 42], result.stderr


@MODES
async def test_forks_and_saved_sessions_have_linked_and_unlinked_modules(node, module, isolation):
    async with node.interpreter(isolation=isolation) as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        for number in (1, 2):  # before and after the link
            async with (await session.fork())[0] as fork:
                await check_both(fork, number)
            saved = await session.save()
            async with node.interpreter(start=saved.cid, isolation=isolation) as resumed:
                await check_both(resumed, number)
                await unpack_library(resumed, "_area.cpython-314-wasm32-wasi.so", module)
                assert (await resumed.run("import _area; _area.area(next(numbers), 1)")).value == number + 1
            await check_both(session, number)


@pytest.mark.parametrize(("policy", "keep"), [(TENANT, None), (CONFINED, "ada")], ids=["process", "confined"])
@pytest.mark.usefixtures("shapes")
@needs_shell
async def test_remote_agent_imports_in_the_cell_that_installs(tmp_path, policy, keep):
    async with tenant_cluster(tmp_path, ada=policy) as cluster:
        ada = await cluster.login("ada")
        async with AsyncSession(ada.node, installable=["shapes"], keep=keep) as session:
            await session.run(REMEMBER)
            step = await session.run(f"%pip install -q shapes\n{BOTH}", timeout=900)
            assert (step.result.stdout, step.result.value, step.notice) == ("42\n", 1, ""), step.result.stderr


@pytest.mark.usefixtures("shapes")
async def test_kept_sandbox_streams_both_parts_and_wakes_elsewhere_without_the_index(tmp_path, index):
    async with kept_cluster(tmp_path, 2, ada=TENANT) as cluster:
        cluster.templates[""] = {"installable": ["shapes"], "isolation": "process"}
        box = await new_sandbox(await sandboxes_of(cluster))
        await box.run(REMEMBER)
        streamed = []
        cell = f"%pip install shapes\nprint('ab', end=''); __import__('time').sleep(0.3)\n{BOTH}"
        result = await box.run(cell, timeout=900, on_output=lambda _stream, part: streamed.append(part))
        assert (result.value, box.notice) == (1, ""), result.stderr
        assert re.search(rf"{INSTALLED}ab42\n\Z", result.stdout)
        assert b"".join(streamed) == result.stdout_bytes
        await box.pause()
        next(index.glob("shapes-*")).unlink()
        await check_both((await sandboxes_of(cluster, number=1))[box.id], 2)


async def test_sandboxes_link_behind_a_leash_and_keep_their_files_in_a_later_crash(tmp_path, module):
    async with kept_cluster(
        tmp_path, ada=f"{TENANT}\nleash = {{ exec = {{ max_calls = 10000 }} }}"
    ) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster))
        await box.run(REMEMBER)
        await unpack(box, module)
        await check_both(box)
        await box.run("open('note', 'w').write('a'); __import__('os')._exit(1)")  # it has never been saved
        assert (await box.run(f"{USE}; open('note').read()", timeout=900)).value == "a"
        async with (await cluster.login("ada", 0)).node.interpreter() as session:
            await session.run(REMEMBER)
            await unpack(session, module)
            await check_both(session)


async def test_session_keeps_a_writable_directory_and_waits_for_its_open_files(node, module, tmp_path):
    async with node.interpreter(dirs=[Dir(tmp_path, "/data", writable=True)], isolation="process") as session:
        assert (await session.run(f"{REMEMBER}; log = open('/data/log', 'w')")).stderr == ""
        await unpack(session, module)
        assert "/data/log is still open" in (await session.run(USE)).stderr
        await session.run("log.write('a'); log.close()")
        await check_both(session)
        assert (await session.run("open('/data/log').read()")).value == "a"


@pytest.mark.parametrize(
    ("start", "stop", "reason"),
    [
        (
            "import threading as t; e = t.Event(); it = t.Thread(target=e.wait, name='tea'); it.start()",
            "e.set(); it.join()",
            "threads are still running (tea)",
        ),
        (
            "import subprocess as s; it = s.Popen(['python', '-c', 'input()'], stdin=s.PIPE)",
            "assert it.poll() is None; it.communicate(b'\\n')",
            "subprocesses are still running",
        ),
        (
            "import socket; a, b = socket.socketpair()",
            "a.send(b'x'); assert b.recv(1); a.close(); b.close()",
            "a connection is still open",
        ),
        ("it = await count()", "assert await anext(it) == 1; del it", "a handle from the host is still open"),
    ],
    ids=["thread", "subprocess", "connection", "handle"],
)
async def test_running_work_delays_the_link_and_is_not_ended(node, module, start, stop, reason):
    async def count():
        yield 1

    async with node.interpreter(capabilities={"count": count}) as session:
        assert (await session.run(f"{REMEMBER}\n{start}")).ok
        await unpack(session, module)
        reworded = "try: import shapes._area\nexcept ImportError: raise ImportError('reinstall it')"
        assert reason in (await session.run(reworded)).stderr.splitlines()[-1]
        assert (await session.run(stop)).stderr == ""
        await check_both(session)


@MODES
@pytest.mark.parametrize("is_job", [False, True], ids=["command", "job"])
async def test_modules_are_linked_before_a_server_starts(node, module, links, isolation, is_job, monkeypatch):
    monkeypatch.setattr(command_links, "DEFAULT_DEADLINE_SECONDS", 900)
    server = "import time; time.sleep(9000)"
    async with node.interpreter(isolation=isolation, **LONG) as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        assert (await session.commands.run(["python", "-c", "open('/made', 'w')"])).ok
        assert not links
        if is_job:
            spawn = f"import subprocess as s; s.Popen(['python', '-c', {server!r}])  # &"
            assert (await session.commands.run(["python", "-c", spawn])).ok
        else:
            await asyncio.gather(*(session.commands.start(["python", "-c", server]) for _ in range(2)))
        result = await session.run(BOTH)
        assert (result.stdout, result.stderr, result.value, len(links)) == ("42\n", "", 1, 1)
        assert (list(result.files), len(session.commands.running)) == (["made"], 0 if is_job else 2)
    await until(lambda: not node.ps())


@pytest.mark.parametrize("seconds", [None, 3600], ids=["without a timeout", "as from the gateway"])
async def test_kept_sandbox_links_modules_before_a_server_starts(tmp_path, module, seconds, monkeypatch):
    monkeypatch.setattr(command_links, "DEFAULT_DEADLINE_SECONDS", 900)
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), REMEMBER)
        await unpack(box, module)
        server = await RelayedSandbox(box).start_command(["python", "-c", "input()"], "/", {}, seconds)
        await check_both(box)
        await server.write("\n")
        assert await server.wait() == 0


async def test_command_starts_if_its_link_must_wait_and_the_next_one_links(node, module, monkeypatch):
    monkeypatch.setattr(command_links, "DEFAULT_DEADLINE_SECONDS", 900)
    async with node.interpreter() as session:
        await session.run(f"{REMEMBER}\nimport socket; a, b = socket.socketpair()")
        await unpack(session, module)
        assert await (await session.commands.start(["python", "-c", "pass"])).wait() == 0
        assert (await session.run("a.send(b'x'); assert b.recv(1); a.close(); b.close()")).ok
        await session.commands.start(["python", "-c", "input()"])
        await check_both(session)


async def test_running_command_delays_the_link_and_is_not_ended(node, module):
    async with node.interpreter() as session:
        await session.run(REMEMBER)
        server = await session.commands.start(["python", "-c", "print(input())"])
        await unpack(session, module)
        assert f"the command with pid {server.pid} is still running" in (await session.run(USE)).stderr
        await server.write("alive\n")
        assert await server.wait() == 0
        await check_both(session)


@pytest.mark.parametrize(
    ("content", "limits", "reason"),
    [
        (
            library("(func $start unreachable) (start $start)"),
            {},
            "ends the interpreter as soon as that starts",
        ),
        (library(static_bytes=150 << 20), {"memory": "128MiB"}, "of static data"),
        (library(), {"module_size": 0}, "the limit `module_size` allows 0"),
        (library(), {"total_cpu": 900}, "would reset the session's limits"),
    ],
    ids=["trap", "static data", "module_size", "total_cpu"],
)
async def test_module_that_cannot_be_added_costs_nothing_and_says_why(node, links, content, limits, reason):
    async with node.interpreter(limits=limits) as session:
        await session.run(REMEMBER)
        await unpack(session, content)
        assert (await session.run("next(numbers)")).value == 1
        await session.files.write("other", "")
        assert reason in (await session.run(USE)).stderr
        assert len(links) <= 1  # only a failed import causes another attempt
        assert ((await session.run("next(numbers)")).value, session.losses) == (2, ())


async def test_modules_that_cannot_be_linked_disable_no_others_and_say_why(node, module):
    bad = {
        "lacking": (library('(import "GOT.mem" "no_such_data" (global (mut i32)))'), "needs no_such_data"),
        "truncated": (library()[:-3], "cannot be linked"),
        "invalid": (library("(func (result i32))"), "type mismatch"),
        "mistyped": (library('(import "env" "malloc" (global i64))'), "needs malloc"),
    }
    async with node.interpreter(**LONG) as session:
        await session.run(REMEMBER)
        for name, (content, _) in bad.items():
            await unpack_library(session, f"{name}.so", content)
        await unpack(session, module)
        await check_both(session)
        assert await python(session) == "42\n"
        for name, (_, reason) in bad.items():
            for said in (await session.run(f"import {name}")).stderr, await python(session, f"import {name}"):
                assert re.search(f"ImportError: the native module /{name}.so .*{reason}", said)


async def test_module_that_needs_a_bad_one_raises_its_error_and_costs_no_session(node, module):
    def calling(name, function):
        return library(f"""(import "env" "{function}" (func (result i32)))
          (func (export "PyInit_{name}") (export "of_{name}") (result i32) call 0)""")

    modules = {
        "invalid": (library('(func (export "of_invalid") (result i32))'), "invalid.so .*type mismatch"),
        "direct": (calling("direct", "of_invalid"), "invalid.so .*type mismatch"),
        "indirect": (calling("indirect", "of_direct"), "invalid.so .*type mismatch"),
        "hen": (calling("hen", "of_egg"), "hen.so .*circular"),
        "egg": (calling("egg", "of_hen"), "egg.so .*circular"),
    }
    async with node.interpreter(**LONG) as session:
        await session.run(REMEMBER)
        for name, (content, _) in modules.items():
            await unpack_library(session, f"{name}.so", content)
        await unpack(session, module)
        for name, (_, reason) in modules.items():
            said = (await session.run(f"import {name}")).stderr
            assert re.search(f"ImportError: the native module /{reason}", said)
        await check_both(session)


@pytest.mark.guarantee("process-isolation")
async def test_added_modules_are_bounded_by_the_memory_limit_and_in_size_and_are_charged(
    node, module, monkeypatch
):
    async with node.interpreter(limits={"memory": "128MiB", "total_memory": "1GiB"}) as session:
        await session.run(f"{REMEMBER}; large = bytearray(55 << 20)")
        await unpack(session, library(static_bytes=30 << 20))
        assert "which its limit of 128" in (await session.run(USE)).stderr
        await unpack(session, module + b"\0\x11\x10" + secrets.token_hex(8).encode())  # nothing has cached it
        with monkeypatch.context() as patch:
            patch.setattr(added_modules, "MAX_COMPONENT_BYTES", 1 << 20)
            assert "the session has linked more than" in (await session.run(USE)).stderr
        (budget,), own = steps_of(session).process.fiber.budgets, steps_of(session).process.usage.cpu
        assert budget.spent / 1e9 > own + 0.1
        await unpack(session, module)
        await check_both(session)


async def test_upgrade_of_an_imported_package_keeps_the_old_one_whole_and_says_so(node, module):
    other = "shapes/more/_area.cpython-314-wasm32-wasi.so"
    async with node.interpreter() as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        await check_both(session)
        await session.files.remove(f"{SITE}/shapes-1.0.dist-info", recursive=True)
        await unpack_library(session, LIBRARY, module + b"\0\2\1x")
        await unpack_library(session, other, module)
        result = await session.run(BOTH)
        assert (result.value, "keep its old version until you run `%restart`" in result.stderr) == (2, True)
        assert (
            "was upgraded after a snippet had imported it"
            in (await session.run("import shapes.more._area")).stderr
        )
        await session.run("%restart")
        assert (await session.run("import shapes.more._area")).ok


@needs_shell
async def test_native_module_of_an_upgrade_stays_out_of_an_imported_pure_package(node, index, module):
    make_wheel(index, "shapes", "1", files={"shapes/__init__.py": ""})
    make_wheel(index, "shapes", "2", files={"shapes/__init__.py": "", LIBRARY: module}, tag=TAG)
    async with node.interpreter(installable=["shapes"], **LONG) as session:
        assert (await session.run("%pip install shapes==1\nimport shapes")).ok
        assert "keep its old version" in (await session.run("%pip install shapes==2")).stderr
        assert "was upgraded after" in (await session.run("import shapes._area")).stderr


async def test_snippet_finds_an_installed_program_by_its_name(node):
    source = (
        "import os, shutil, subprocess; os.chmod('/usr/local/bin/tool', 0o755)\n"
        "shutil.which('tool'), subprocess.check_output(['tool'], text=True)"
    )
    async with node.interpreter(**LONG) as session:
        await session.files.write("/usr/local/bin/tool", "#!/usr/bin/python\nprint(42)")
        assert (await session.run(source)).value == ("/usr/local/bin/tool", "42\n")


@pytest.mark.usefixtures("shapes")
async def test_module_that_a_snippet_installs_by_itself_is_there_in_the_next_one(node):
    async with node.interpreter(installable=["shapes"], **LONG) as session:
        await session.run(f"{REMEMBER}; import os; add = lambda: os.system('pip install shapes')")
        assert "Import it in the next snippet" in (await session.run(f"add(); {USE}")).stderr
        await session.run("def use(): import shapes; return shapes.area(next(numbers), 5)")
        assert (await session.call("use")).value == 5


async def test_steps_without_a_native_installation_take_no_snapshot(node, index, links):
    async with node.interpreter(installable=["leaf"], **LONG) as session:
        assert (await session.run("%pip install leaf\nimport leaf; leaf.N")).value == 7
        await session.files.write("note", "")
        assert (await session.run("import leaf")).ok
        assert (links, session._owner.running.may_link("import leaf")) == ([], False)


@pytest.mark.guarantee("process-isolation")
async def test_guest_that_always_pauses_gets_a_bounded_number_of_links(node, links):
    forge = "import wetware.guest.step_parts as it; it.run = lambda *_: {'paused': True}"
    async with node.interpreter() as session:
        await session.run(forge)
        assert (await session.run("'pip'")).ok
        assert len(links) == MAX_LINKS_PER_STEP


async def test_files_that_are_written_during_a_link_are_kept(node, module, monkeypatch):
    link, spawn, writes = SessionStore.with_new_modules, node.spawn_with, []

    async def write_while_compiling(*arguments):
        if not writes:
            writes.append(asyncio.create_task(session.files.write("early", "a")))
            await writes[0]
        return await link(*arguments)

    async def write_while_starting(*arguments, **options):
        writes.append(asyncio.create_task(session.files.write("late", "b")))
        return await spawn(*arguments, **options)

    async with node.interpreter() as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        monkeypatch.setattr(SessionStore, "with_new_modules", write_while_compiling)
        monkeypatch.setattr(node, "spawn_with", write_while_starting)
        await check_both(session)
        await asyncio.gather(*writes)
        assert (await session.run("open('early').read() + open('late').read()")).value == "ab"


async def test_session_sleeps_with_its_variables_if_no_new_process_can_start(node, module, monkeypatch):
    async def refuse(*_arguments, **_options):
        raise LimitError("the node is full", limit="processes")

    async with node.interpreter() as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        with monkeypatch.context() as patch:
            patch.setattr(node, "spawn_with", refuse)
            with pytest.raises(BrokenError, match=r"the node is full.*send it again"):
                await session.run(BOTH)
        await check_both(session)


async def test_snippet_waits_for_the_compiler_only_within_its_timeout_and_says_so(
    node, module, slow_compiler
):
    async with node.interpreter() as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        streamed = []
        first = await session.run("next(numbers)", timeout=3, on_output=streamed.append)
        assert (first.value, first.stderr.count("note: waiting"), streamed) == (1, 1, [first.stderr])
        assert "still being compiled. Run the import again" in (await session.run(USE, timeout=3)).stderr
        later = await session.run("next(numbers)  # no import", timeout=math.inf)
        assert (later.value, later.stderr, slow_compiler.calls) == (2, "", 1)
        slow_compiler.finish.set()
        assert (await session.run(BOTH, timeout=900)).value == 3


async def test_cancelled_wait_delays_no_later_snippet_and_the_link_ends_with_the_session(
    node, module, slow_compiler
):
    async with node.interpreter(**LONG) as session:
        await unpack(session, module)
        waiting = asyncio.create_task(session.run(USE))
        await slow_compiler.begun.wait()
        waiting.cancel()
        await asyncio.wait([waiting])
        assert ((await session.run("1 + 1")).value, slow_compiler.cancelled) == (2, 0)
    assert (slow_compiler.calls, slow_compiler.cancelled) == (1, 1)


async def test_kept_sandbox_streams_the_notice_while_it_waits(tmp_path, module, slow_compiler):
    def receive(_stream, part):
        streamed.append(part)
        slow_compiler.finish.set()

    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster))
        await unpack(box, module)
        streamed = []
        result = await box.run(USE, timeout=900, on_output=receive)
        assert (result.stdout, result.stderr[:13]) == ("42\n", "note: waiting")
        assert streamed == [result.stderr_bytes, b"42\n"]


@pytest.mark.guarantee("process-isolation")
async def test_failed_link_is_not_repeated_and_a_session_has_few_links(node, monkeypatch):
    async def counted(*arguments):
        attempts.append(arguments)
        return await original(*arguments)

    attempts = []
    original = added_modules._linked
    monkeypatch.setattr(added_modules, "_linked", counted)
    monkeypatch.setattr(module_links, "MAX_LINKS", 2)
    async with node.interpreter(**LONG) as session:
        await unpack(session, library(static_bytes=1 << 30))
        for is_first in (True, False):
            attempts.clear()
            assert "of static data" in (await session.run(USE)).stderr
            assert bool(attempts) == is_first
        assert "has tried to link modules 2 times" in (await session.run(USE)).stderr


@pytest.mark.guarantee("process-isolation")
async def test_supervised_session_cannot_renew_its_cpu_time_by_a_link(node, module):
    async with node.interpreter(limits={"total_cpu": 900}) as session:
        session.supervise()
        await unpack(session, module)
        assert "would reset the session's limits" in (await session.run(USE)).stderr


@pytest.mark.guarantee("process-isolation")
@MODES
@pytest.mark.parametrize("traps", [False, True], ids=["linked", "moved back"])
async def test_new_process_pays_for_the_memory_that_it_takes_over(node, module, isolation, traps):
    async with node.interpreter(limits={"total_memory": "1GiB"}, isolation=isolation, **LONG) as session:
        former = steps_of(session).process
        await session.run("large = b'x' * (150 << 20)")
        await unpack(session, library("(func $start unreachable) (start $start)") if traps else module)
        assert (await session.run(USE)).ok != traps
        process = steps_of(session).process
        assert process is not former
        assert process.fiber.budgets[0].held > 150 << 20


async def test_link_is_refused_if_a_copy_of_the_memory_does_not_fit(node, module):
    async with node.interpreter(limits={"total_memory": "300MiB"}, **LONG) as session:
        await session.run("large = b'x' * (150 << 20)")
        await unpack(session, module)
        assert "the limit `total_memory` of 300" in (await session.run(USE)).stderr
        assert (await session.run("len(large) >> 20")).value == 150


async def test_concurrent_links_of_one_snapshot_are_charged_once(node, slow_compiler):
    async with node.interpreter(limits={"total_memory": "1GiB"}) as session:
        await session.run("large = b'x' * (50 << 20)")
        process = steps_of(session).process
        saved = await session._owner.running.snapshot()
        held = process.fiber.budgets[0].held
        links = [asyncio.create_task(node.sessions.with_new_modules(process, saved)) for _ in range(3)]
        await slow_compiler.begun.wait()
        assert 50 << 20 < process.fiber.budgets[0].held - held < 100 << 20
        slow_compiler.finish.set()
        assert await asyncio.gather(*links) == [None] * 3


@pytest.mark.parametrize("begins", ["before the move", "during the move"])
async def test_outage_of_the_store_during_a_link_keeps_the_variables(tmp_path, module, monkeypatch, begins):
    async def fail(*_arguments):
        raise BrokenError("no quorum")

    async def begin_outage(*arguments):
        outage.setattr(LedgerPlace, "check", fail)
        outage.setattr(LedgerPlace, "store", fail)
        return await original(*arguments)

    target = (
        (paid_links, "with_new_modules") if begins == "before the move" else (SessionOwner, "move_to_linked")
    )
    original = getattr(*target)
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), REMEMBER)
        await unpack(box, module)
        with monkeypatch.context() as outage:
            outage.setattr(*target, begin_outage)
            with pytest.raises(WetwareError, match="no quorum"):
                await box.run(USE, timeout=900)
        await check_both(box)
        assert box.notice == "" or box.notice.startswith("The sandbox cannot be saved")


@pytest.mark.parametrize("step", ["link", "start"])
async def test_error_of_the_operating_system_only_delays_the_link(node, module, monkeypatch, step):
    async def fail_once(*_arguments, **_options):
        patch.undo()
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    async with node.interpreter(**LONG) as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        with monkeypatch.context() as patch:
            patch.setattr(
                *(paid_links, "with_new_modules") if step == "link" else (node, "spawn_with"), fail_once
            )
            assert "Too many open files" in (await session.run(USE)).stderr
        await check_both(session)


async def test_new_process_is_ready_to_be_saved_even_if_its_snippet_is_cancelled(node, module, monkeypatch):
    spawn = node.spawn_with

    async def cancel_and_spawn(*arguments, **options):
        running.cancel()
        return await spawn(*arguments, **options)

    async with node.interpreter(**LONG) as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        monkeypatch.setattr(node, "spawn_with", cancel_and_spawn)
        running = asyncio.create_task(session.run(USE))
        await asyncio.wait([running])
        assert (running.cancelled(), session._owner.running.is_ready) == (True, True)
        await check_both(session)


async def test_constant_use_of_the_files_delays_the_link_and_no_link_holds_the_lock(
    node, module, monkeypatch
):
    link = paid_links.with_new_modules

    async def write_while_compiling(*arguments):
        assert not session._owner.lock.locked()
        await session.files.write("note", "")
        return await link(*arguments)

    async with node.interpreter(**LONG) as session:
        await session.run(REMEMBER)
        await unpack(session, module)
        with monkeypatch.context() as patch:
            patch.setattr(paid_links, "with_new_modules", write_while_compiling)
            assert "keep using its files" in (await session.run(USE)).stderr
        await check_both(session)


async def test_wait_for_a_cpu_in_one_part_does_not_shorten_the_next(tmp_path, module, monkeypatch):
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster))
        await box.files.write(f"{SITE}/a.dist-info/WHEEL", TAG)
        install = f"open('{SITE}/a.dist-info/RECORD', 'w').write('a.so,,')\n%pip --version"
        monkeypatch.setattr(Process, "wants_core", property(lambda _: True))  # so sleeping stands for waiting
        result = await box.run(f"from time import sleep; sleep(10); {install}\nsleep(0.5); 1", timeout=10)
        assert result.value == 1, result.reason


async def test_uncaught_exception_of_an_added_module_is_named(node, python_extension):
    async with node.interpreter(**LONG) as session:
        await unpack_library(session, THROWING, python_extension("_throwing").read_bytes())
        result = await session.run("import _throwing; _throwing.uncaught('own')")
        assert "uncaught C++ exception 8OwnError" in str(result.reason)


async def test_last_part_of_a_cell_gives_its_own_value(node):
    async with node.interpreter() as session:
        result = await session.run("%pip --version\n'x' * 100_000")
        assert result.value == "x" * 100_000


async def test_fork_without_installed_packages_does_not_look_for_modules(node):
    async with node.interpreter() as session, (await session.fork())[0] as fork:
        assert not fork._owner.running.may_link("import json")


async def test_module_that_the_node_does_not_accept_is_not_promised_for_the_next_snippet(node, module):
    async with node.interpreter() as session:
        await unpack_library(session, "a b/_area.cpython-314-wasm32-wasi.so", module)
        result = await session.run("__import__('a b._area')")
        assert "Import it in a `python` command" in result.stderr
