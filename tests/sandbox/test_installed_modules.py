"""Native modules that are installed while a sandbox runs."""

import re
import secrets
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from session_parts import steps_of
from tenant_cluster import TENANT, tenant_cluster
from test_installing import index  # noqa: F401 - a fixture
from tiny_wheels import make_wheel

from wetware.agents.async_session import AsyncSession
from wetware.errors import LimitError
from wetware.host import subprocesses
from wetware.wasm.posix.slow_starts import NOTICE
from wetware.wasm.runtime.engine import wat_to_wasm

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

LIBRARY = "shapes/_area.cpython-314-wasm32-wasi.so"
SITE = "/usr/local/lib/python3.14/site-packages"
TAG = "cp314-cp314-wasi_0_0_0_wasm32"
USE = "import shapes; print(shapes.area(6, 7))"
CONFINED = f'{TENANT}\nisolation = "confined"'
MODES = pytest.mark.parametrize("isolation", ["shared", "process"])


@pytest.fixture
def module(python_extension):
    return python_extension("_area").read_bytes()


@pytest.fixture
def shapes(index, module):  # noqa: F811 - a fixture
    make_wheel(
        index, "shapes", files={"shapes/__init__.py": "from ._area import area", LIBRARY: module}, tag=TAG
    )


async def unpack(session, module, site=SITE):
    """Write the files that pip would."""
    files = {
        "shapes/__init__.py": "from ._area import area",
        LIBRARY: module,
        "shapes-1.0.dist-info/WHEEL": f"Tag: {TAG}\n",
        "shapes-1.0.dist-info/RECORD": f"{LIBRARY},,\n",
    }
    for name, content in files.items():
        await session.files.write(f"{site}/{name}", content)


async def python(session, code=USE, command="python", **options):
    result = await session.commands.run([command, "-c", code], merge_stderr=True, timeout=900, **options)
    return result.stdout.replace(f"{NOTICE}\n", "")  # it appears only if linking is slow


@MODES
@pytest.mark.usefixtures("shapes")
async def test_module_works_within_the_command_that_installs_it_and_after_a_restart(node, isolation):
    script = (
        f"import subprocess as s\ns.run(['pip', 'install', '-q', 'shapes']); s.run(['python', '-c', {USE!r}])"
    )
    async with node.interpreter(installable=["shapes"], isolation=isolation) as session:
        await session.run("x = 1; open('/kept', 'w').write('text')")
        assert (await python(session, script)).splitlines()[-1] == "42"  # after a warning of pip
        assert (await session.run(f"{USE}; x")).value == 1
        assert (await session.run("%restart")).ok
        result = await session.run(f"{USE}\n'x' in globals(), open('/kept').read()", timeout=900)
        assert (result.stdout, result.value) == ("42\n", (False, "text")), result.stderr


@MODES
async def test_saved_session_keeps_its_modules_without_an_installer(node, module, isolation):
    async with node.interpreter(isolation=isolation) as session:
        await session.run("import venv; venv.create('/v'); x = 1", timeout=900)
        await unpack(session, module, "/v/lib/python3.14/site-packages")
        saved = await session.save()
    async with node.interpreter(start=saved.cid, isolation=isolation) as session:
        assert await python(session, command="/v/bin/python") == "42\n"
        assert "No module named 'shapes'" in await python(session)
        assert (await session.run("x")).value == 1


async def test_restart_is_refused_if_it_would_lose_packages_or_reset_limits(node, index):  # noqa: F811
    async with node.interpreter(keep="ada", packages=["leaf", index]) as session:
        await session.run("open('/kept', 'w').write('text'); x = 1\n%restart")
        assert (await session.run("import leaf; open('/kept').read(), 'x' in globals()")).value == (
            "text",
            False,
        )
    for options, why in [
        ({"keep": "ada"}, "without its `packages`"),
        ({"limits": {"cpu": 900}}, "its limits"),
    ]:
        async with node.interpreter(**options) as session:
            result = await session.run("x = 1\n%restart")
            assert (result.ok, why in result.stderr, (await session.run("x")).value) == (False, True, 1)


async def test_files_survive_a_failed_restart_and_a_module_that_ends_every_start(node, monkeypatch):
    trapping = "(module (@dylink.0 (mem-info (memory 16 2))) (func $start unreachable) (start $start))"
    async with node.interpreter() as session:
        await unpack(session, wat_to_wasm(trapping.encode()))
        assert (await session.run("%restart")).ok
        with monkeypatch.context() as patch:
            patch.setattr(node, "spawn_with", AsyncMock(side_effect=LimitError("full", limit="processes")))
            with pytest.raises(LimitError):
                await session.run("1")
        assert "ends the interpreter as soon as that starts" in (await session.run(USE, timeout=900)).stderr


async def test_interpreter_never_pairs_a_replaced_module_with_its_old_code(node, module, tmp_path):
    make_wheel(tmp_path / "granted", "shapes", files={"shapes/__init__.py": "", LIBRARY: module}, tag=TAG)
    upgrade = f"open('{SITE}/{LIBRARY}', 'ab').write(b'\\0\\2\\1x')\n{USE}"
    async with node.interpreter(packages=["shapes", tmp_path / "granted"]) as session:
        await unpack(session, module)
        assert "only the native modules that were installed before it started" in await python(
            session, upgrade
        )
        assert await python(session) == "42\n"
        source = "from shapes import _area; [_area.area(6, 7), _area.__file__]"
        for _ in range(2):
            installed = await session.run(source, timeout=900)
            assert installed.value == [42, f"{SITE}/{LIBRARY}"], installed.stderr
            await session.run("%restart")


@pytest.mark.guarantee("process-isolation")
async def test_links_are_bounded_in_number_and_charged_to_the_budget(node, module, monkeypatch):
    monkeypatch.setattr(subprocesses, "MAX_LINKS", 1)
    async with node.interpreter(limits={"total_cpu": 900}) as session:
        await unpack(session, module + b"\0\x11\x10" + secrets.token_hex(8).encode())  # nothing has cached it
        assert await python(session) == "42\n"
        (budget,), own = steps_of(session).process.fiber.budgets, steps_of(session).process.usage.cpu
        assert budget.spent / 1e9 > own + 0.1
        await unpack(session, module)
        assert "changed 1 times in this interpreter" in await python(session)


@MODES
async def test_command_runs_without_modules_that_cannot_be_linked_and_says_why(node, isolation):
    needy = (
        '(module (@dylink.0 (mem-info (memory 16 2))) (import "GOT.mem" "no_such_data" (global (mut i32))))'
    )
    async with node.interpreter(installable=["shapes"], isolation=isolation) as session:
        await unpack(session, wat_to_wasm(needy.encode()))
        said = await python(session, f"print('runs'); {USE}")
        assert "runs\n" in said
        assert f"the native module /{LIBRARY} needs no_such_data" in said


@pytest.mark.guarantee("process-isolation")
@MODES
async def test_module_size_of_zero_forbids_installed_modules(node, module, isolation):
    async with node.interpreter(
        installable=["shapes"], isolation=isolation, limits={"module_size": 0}
    ) as session:
        await unpack(session, module)
        assert "the limit `module_size` allows 0" in await python(session)


@pytest.mark.guarantee("process-isolation")
@MODES
async def test_command_starts_without_modules_whose_static_data_exceeds_the_memory_limit(node, isolation):
    huge = f"(module (@dylink.0 (mem-info (memory {150 << 20} 2))))"
    async with node.interpreter(
        installable=["shapes"], isolation=isolation, limits={"memory": "128MiB"}
    ) as session:
        await unpack(session, wat_to_wasm(huge.encode()))
        said = await python(session, f"print('runs'); {USE}")
        assert "runs\n" in said
        assert "of static data, and a memory limit of 128" in said


async def test_each_command_pays_for_the_static_data_of_installed_modules(node):
    count = """
import subprocess, sys
children = []
# A child may reach the shared limit too, and says so before or after the count is printed.
pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.DEVNULL}
try:
    while True:
        children.append(subprocess.Popen([sys.executable, "-c", "input()"], **pipes))
except OSError:
    print(len(children))
"""
    async with node.interpreter(limits={"memory": "256MiB"}) as session:
        await unpack(session, wat_to_wasm(f"(module (@dylink.0 (mem-info (memory {60 << 20} 2))))".encode()))
        assert 0 < int((await python(session, count)).split()[0]) <= 3


async def test_worker_without_an_installer_names_what_gives_its_commands_a_module(node, module):
    async with node.interpreter(isolation="process") as session:
        await unpack(session, module)
        assert "any snippet or `%restart` is enough" in await python(session)
        assert (await session.run("1")).ok
        assert await python(session) == "42\n"


@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize(
    ("policy", "options", "loads_late"),
    [
        (TENANT, {"installable": ["shapes"]}, True),
        (TENANT, {}, False),
        (TENANT, {"installable": ["shapes"], "limits": {"module_size": 0}}, False),
        (CONFINED, {"installable": ["shapes"]}, False),
    ],
    ids=["installer", "no installer", "no modules", "confined"],
)
async def test_only_a_worker_that_may_install_modules_can_load_code(tmp_path, policy, options, loads_late):
    async with tenant_cluster(tmp_path, ada=policy) as cluster:
        ada = await cluster.login("ada")
        async with ada.node.interpreter(isolation="process", **options) as session:
            assert (await session.run("1")).ok
            process = cluster.nodes[0].guests.executor.find(steps_of(session).process.pid)
            assert process.fiber.loads_late is loads_late
            maps = Path(f"/proc/{process.fiber.worker.pid}/maps").read_text()  # noqa: ASYNC240 - it is short
            assert not re.search(r"(?m)^\S+ .w.s " if loads_late else r"(?m)^\S+ .w(x.|.s) ", maps)


@pytest.mark.parametrize("keep", [None, "ada"])
@pytest.mark.usefixtures("shapes")
async def test_confined_session_has_its_module_from_the_next_request_on(tmp_path, keep):
    async with tenant_cluster(tmp_path, ada=CONFINED) as cluster:
        ada = await cluster.login("ada")
        async with AsyncSession(ada.node, installable=["shapes"], keep=keep) as session:
            assert (await session.run("x = 1\n%pip install shapes", timeout=900)).result.ok
            step = await session.run(
                f"import subprocess; subprocess.run(['python', '-c', {USE!r}]); x", timeout=900
            )
            assert (step.result.stdout, step.result.value, step.notice) == ("42\n", 1, ""), step.result.stderr
            step = await session.run("%restart")
            assert "restarted with its files, but without its variables" in step.notice
            assert (await session.run(USE, timeout=900)).result.stdout == "42\n"


@pytest.mark.nightly
@pytest.mark.parametrize("policy", [TENANT, CONFINED], ids=["process", "confined"])
@pytest.mark.usefixtures("shapes")
async def test_kept_sandbox_has_its_module_on_another_node_without_the_index(tmp_path, index, policy):  # noqa: F811
    async with kept_cluster(tmp_path, 2, ada=policy) as cluster:
        cluster.templates[""] = {"installable": ["shapes"], "isolation": "process"}
        box = await new_sandbox(await sandboxes_of(cluster))
        assert (await box.run("x = 1\n%pip install shapes", timeout=900)).ok
        assert await python(box) == "42\n"
        await box.pause()
        next(index.glob("shapes-*")).unlink()
        box = (await sandboxes_of(cluster, number=1))[box.id]
        assert await python(box) == "42\n"
        assert (await box.run("x")).value == 1
        assert (await box.run("%restart")).ok
        assert "without its variables" in box.notice
        result = await box.run(f"{USE}\n'x' in globals()", timeout=900)
        assert (result.stdout, result.value) == ("42\n", False), result.stderr
