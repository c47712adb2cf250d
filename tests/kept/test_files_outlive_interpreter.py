"""If a session's interpreter ends, the next one gets its files."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster

import wetware
from wetware.agents.async_session import AsyncSession

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
ISOLATIONS = pytest.mark.parametrize("isolation", ["shared", "process"])
LIST = "import os; {name: open(name).read() for name in os.listdir()}"
EXIT = "import os; os._exit(3)"


@pytest.fixture(params=["local", "remote"])
async def node(request, tmp_path):
    if request.param == "local":
        async with wetware.Node(blob_dir=tmp_path) as local:
            yield local
    else:
        async with kept_cluster(tmp_path) as cluster:
            yield (await cluster.login("ada", 0)).node


@ISOLATIONS
async def test_agent_keeps_its_files_through_a_timeout_and_an_exit(node, isolation):
    async with AsyncSession(
        node, isolation=isolation, files={"a": "0", "b": "0"}, values={"v": 1}
    ) as session:
        await session.run("import os; v = 2; os.remove('a'); open('b', 'w').write('1')")
        await session.with_files(lambda files: files.write("c", "2"))
        step = await session.run("sum(range(10**12))", timeout=0.05)
        assert "with its files, but without its variables" in step.notice
        await session.run(f"open('d', 'w').write('3'); {EXIT}")
        step = await session.run(f"{LIST}, v")
        assert list(step.result.value) == [{"b": "1", "c": "2", "d": "3"}, 1]
        assert (step.notice, step.result.files) == ("", {})


@ISOLATIONS
async def test_named_session_gets_current_files_and_last_variables(node, isolation):
    async with node.interpreter(keep="s", isolation=isolation) as python:
        await python.run(f"open('first', 'w').write('1'); {EXIT}")
    async with node.interpreter(keep="s", isolation=isolation) as python:  # saved before any snippet
        assert "without its variables" in python.notice
    async with node.interpreter(keep="s", isolation=isolation) as python:
        assert python.notice == ""
        await python.run(
            "import os, tempfile; x = 1; nameless = tempfile.TemporaryFile(); nameless.write(b'n')\n"
            "log = open('log', 'ab', 0); same, edited, gone = (open(name, 'w') for name in 'seg')"
        )
    async with node.interpreter(keep="s", isolation=isolation) as python:
        await python.run("x = 2; log.write(b'1'); edited.write('new'); nameless.close(); os.remove('g')")
        await python.run(EXIT)
    async with node.interpreter(keep="s", isolation=isolation) as python:
        assert "variables of its last saved state" in python.notice
        for stale in ("edited", "gone"):
            assert "open it again" in (await python.run(f"{stale}.write('x'); {stale}.flush()")).stderr
        await python.run("log.write(b'2'); same.write('s'); nameless.seek(0)")
        result = await python.run(f"{LIST}, x, nameless.read()")
        assert list(result.value) == [{"first": "1", "log": "12", "s": "s", "e": "new"}, 1, b"n"]
