"""Installed native modules are compiled early, and a command that waits for them says so."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import until
from test_installed_modules import LIBRARY, MODES, USE, module, shapes, unpack  # noqa: F401 - fixtures
from test_installing import PIP, index  # noqa: F401 - a fixture
from test_real_pip import needs_shell

from wetware.errors import LimitError
from wetware.host.subprocesses import SandboxLinker
from wetware.wasm.posix.process import Launch
from wetware.wasm.posix.slow_starts import NOTICE

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


class HeldLinks:
    """Records the modules of each link, which waits until `gate` is set."""

    def __init__(self):
        self.gate = asyncio.Event()
        self.started = []
        self.waiting = 0


@pytest.fixture
def links(monkeypatch):
    held, link = HeldLinks(), SandboxLinker.link

    async def held_link(linker, modules):
        held.started.append(dict(modules))
        held.waiting += 1
        try:
            await held.gate.wait()
        finally:
            held.waiting -= 1
        return await link(linker, modules)

    monkeypatch.setattr(SandboxLinker, "link", held_link)
    return held


async def read_notice(command):
    said = b""
    async for _, stderr in command:
        if (said := said + stderr).endswith(b"\n"):
            break
    assert said.decode() == f"{NOTICE}\n"


@pytest.mark.guarantee("installing-packages")
@MODES
@pytest.mark.usefixtures("shapes")
async def test_compilation_starts_with_the_download_and_ends_with_the_session(node, links, module, isolation):  # noqa: F811
    async with node.interpreter(installable=["shapes"], isolation=isolation) as session:
        code, said = (await session.run(PIP + "pip(['install', 'shapes'])", timeout=900)).value
        assert (code, said.partition(",")[0]) == (0, "shapes is being compiled")
        assert (links.started[0][LIBRARY], links.waiting > 0) == (module, True)
    await until(lambda: not links.waiting)


@needs_shell
@pytest.mark.usefixtures("shapes")
async def test_pip_compiles_only_what_it_installs(node, links):
    async with node.interpreter(installable=["shapes"]) as session:
        result = await session.commands.run(
            "pip download shapes && pip install --dry-run shapes", timeout=900
        )
        assert (result.ok, "compiled" in result.stdout, links.started) == (True, False, [])


@MODES
@pytest.mark.parametrize(
    "words", [["python", "-c", USE], pytest.param(f"python -c '{USE}' 2>/dev/null; :", marks=needs_shell)]
)
async def test_waiting_command_says_why_and_then_runs(node, links, module, isolation, words):  # noqa: F811
    async with node.interpreter(installable=["shapes"], isolation=isolation) as session:
        await unpack(session, module)
        async with await session.commands.start(words) as killed:  # as at a timeout
            await read_notice(killed)
        assert await killed.wait() == 137
        async with await session.commands.start(words) as command:
            await read_notice(command)
            links.gate.set()
            assert b"".join([each.stdout async for each in command]) == b"42\n"
        assert len(links.started) == 1


async def test_command_that_is_refused_after_its_wait_ends_with_the_reason(node, links, module, monkeypatch):  # noqa: F811
    def refuse(*_):
        raise LimitError("no capacity", limit="memory")

    async with node.interpreter() as session:
        await unpack(session, module)
        async with await session.commands.start(["python", "-c", USE]) as command:
            await read_notice(command)
            monkeypatch.setattr(Launch, "attach", refuse)
            links.gate.set()
            assert b"no capacity" in b"".join([each.stderr async for each in command])
            assert await command.wait() == 126
