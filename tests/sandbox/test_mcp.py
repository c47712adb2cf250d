"""The `run_python` MCP tool, called through the official MCP client."""

import asyncio
import os
import sys
from unittest.mock import AsyncMock, Mock

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware import Node
from wetware.cli.mcp import mcp as mcp_command
from wetware.mcp import server as mcp_server
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.runtime.wasi_setup import Directory

pytest.importorskip("mcp")

from mcp import Client, MCPError, StdioServerParameters
from mcp.client.stdio import stdio_client

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


async def called(client, source, **arguments):
    return (await client.call_tool("run_python", {"source": source, **arguments})).structured_content


@pytest.mark.slow
async def test_run_python_tool_keeps_a_separate_state_for_each_session(node):
    async with Client(mcp_server.server(node)) as client:
        assert [tool.name for tool in (await client.list_tools()).tools] == ["run_python"]
        assert await called(client, "print(input())\n1 + 1", stdin="hi") == {
            "end": "exited with code 0",
            "stdout": "hi\n",
            "value": "2",
        }
        await called(client, "x = 1", session="a")
        assert (await called(client, "x + 1", session="a"))["value"] == "2"
        assert "NameError" in (await called(client, "x", session="b"))["stderr"]
        answer = await called(client, "open('b', 'w').write(open('a').read())", files={"a": "text"})
        assert answer["files"] == {"b": "text"}


@pytest.mark.slow
async def test_session_state_is_intact_immediately_after_a_cancelled_call(node):
    computing = asyncio.Event()
    async with Client(mcp_server.server(node, capabilities={"started": computing.set})) as client:
        await called(client, "x = 7", session="a")
        endless = asyncio.create_task(called(client, "await started()\nwhile True: pass", session="a"))
        await computing.wait()
        endless.cancel()
        assert await called(client, "x", session="a") == {"end": "exited with code 0", "value": "7"}


@pytest.mark.slow
async def test_kept_sessions_survive_a_server_restart(tmp_path):
    for number in range(1, 3):
        async with Node(blob_dir=tmp_path) as node, Client(mcp_server.server(node, keep=True)) as client:
            answer = await called(client, "x = globals().get('x', 0) + 1; x", session="a")
            assert (answer["value"], "session" in answer) == (str(number), False)


async def test_tool_description_lists_the_granted_access_and_a_failed_call_is_an_error(node, tmp_path):
    given = {"dirs": [Directory(str(tmp_path), "/data")], "packages": ["not a package!"]}
    async with Client(mcp_server.server(node, ["example.org"], **given)) as client:
        (tool,) = (await client.list_tools()).tools
        assert "the directory /data, to read" in tool.description
        assert "connections to example.org" in tool.description
        answer = await client.call_tool("run_python", {"source": "1"})
        assert answer.is_error
        assert "not a package!" in answer.content[0].text


@pytest.mark.slow
async def test_binary_files_are_returned_as_base64(node):
    async with Client(mcp_server.server(node)) as client:
        answer = await called(client, "open('a.png', 'wb').write(bytes([137, 255]))")
        assert (answer["files_base64"], answer.get("files")) == ({"a.png": "if8="}, None)


@pytest.mark.slow
async def test_display_output_is_returned_as_images(node):
    source = """class Picture:
    def _repr_png_(self): return b"a picture"
class Drawing:
    def _repr_svg_(self): return "<svg/>"
display(Drawing(), Picture())"""
    async with Client(mcp_server.server(node)) as client:
        _, drawing, picture = (await client.call_tool("run_python", {"source": source})).content
        assert (drawing.resource.mime_type, drawing.resource.text) == ("image/svg+xml", "<svg/>")
        assert (picture.mime_type, picture.data) == ("image/png", "YSBwaWN0dXJl")


@pytest.mark.slow
async def test_tool_result_says_when_the_python_session_has_ended(node):
    end = "import os\nos._exit(0)"
    async with Client(mcp_server.server(node)) as client:
        await called(client, "x = 1", session="a")
        assert "ended with this call" in (await called(client, end, session="a"))["session"]
        answer = await called(client, "'x' in globals()", session="a")
        assert answer["value"] == "False"
        assert "it exited with code 0" in answer["session"]
        assert "session" not in await called(client, "1", session="a")


@pytest.mark.slow
async def test_least_recently_used_session_is_evicted_when_the_session_limit_is_reached(node, monkeypatch):
    monkeypatch.setattr(mcp_server, "MAX_SESSIONS", 1)
    async with Client(mcp_server.server(node)) as client:
        await called(client, "x = 1", session="a")
        await called(client, "x = 2", session="b")
        assert len(node.ps()) == 1
        answer = await called(client, "x", session="a")
        assert "NameError" in answer["stderr"]
        assert "1 others were used since" in answer["session"]


@pytest.mark.slow
async def test_ww_mcp_serves_over_stdio():
    start = "from wetware.cli.main import main; main()"
    server = StdioServerParameters(
        command=sys.executable, args=["-c", start, "mcp", "--output", "1kB"], env={**os.environ}
    )
    async with Client(stdio_client(server)) as client:
        assert (await called(client, "print(6 * 7)"))["stdout"] == "42\n"
        assert "output" in (await called(client, "while True: print(1)"))["end"]


@pytest.mark.slow
@pytest.mark.parametrize("session", ["", "a"])
async def test_binary_files_can_be_uploaded(node, session):
    source = "open('/mnt/data/a', 'rb').read().hex() + open('b', 'rb').read().hex()"
    async with Client(mcp_server.server(node)) as client:
        answer = await called(
            client, source, session=session, files_base64={"/mnt/data/a": "if8=", "b": "AA=="}
        )
        assert answer == {"end": "exited with code 0", "value": "'89ff00'"}
        refused = await client.call_tool("run_python", {"source": "1", "files_base64": {"c": "a,b"}})
        assert "'c' is not base64" in refused.content[0].text


@pytest.mark.slow
async def test_code_that_raised_is_an_error(node):
    async with Client(mcp_server.server(node)) as client:
        answers = [await client.call_tool("run_python", {"source": source}) for source in ("1", "1 / 0")]
    assert [each.is_error for each in answers] == [False, True]


@pytest.mark.slow
async def test_oldest_resource_expires_when_their_space_is_full(node, monkeypatch):
    monkeypatch.setattr("wetware.mcp.responses.MAX_RESOURCE_BYTES", 50_000)
    call = "run_python", {"source": "open('a.csv', 'w').write('x' * 30_000)"}
    async with Client(mcp_server.server(node)) as client:
        old, new = [(await client.call_tool(*call)).content[1].uri for _ in range(2)]
        (found,) = (await client.read_resource(new)).contents
        assert (found.mime_type, len(found.text)) == ("text/csv", 30_000)
        with pytest.raises(MCPError, match="has expired"):
            await client.read_resource(old)


@pytest.mark.slow
async def test_session_is_not_evicted_during_a_step(node, monkeypatch):
    monkeypatch.setattr(mcp_server, "MAX_SESSIONS", 1)
    async with Client(mcp_server.server(node)) as client:
        answers = await asyncio.gather(*(called(client, name, session=name) for name in "123"))
    assert [each["value"] for each in answers] == ["1", "2", "3"]


@pytest.mark.slow
async def test_ww_mcp_has_limits_for_each_step_and_for_the_session():
    words = ["-m", "wetware", "mcp", "--cpu", "1s", "--session-cpu", "50s", "--installable", "tabulate"]
    server = StdioServerParameters(command=sys.executable, args=words, env={**os.environ})
    async with Client(stdio_client(server)) as client:
        tool, *others = (await client.list_tools()).tools
        assert [each.name for each in others] == ["run_shell"] * bool(shell_commands())
        assert "1.0 s of CPU time, 5 m 1 s of elapsed time." in tool.description
        assert "A whole session has 50.0 s of CPU time." in tool.description
        assert "can add only tabulate" in tool.description
        assert "cpu" in (await called(client, "while True: pass"))["end"].lower()


@pytest.mark.parametrize(("flags", "isolation"), [([], None), (["--isolated"], "process")])
def test_ww_mcp_can_isolate_its_sessions(monkeypatch, flags, isolation):
    server = Mock(return_value=AsyncMock())
    monkeypatch.setattr(mcp_server, "server", server)
    monkeypatch.setenv("WW_HINTS_FOR", "")  # the command sets it
    mcp_command.main(flags, standalone_mode=False)
    assert server.call_args.kwargs.get("isolation") == isolation


@ISOLATED_TOO
@pytest.mark.slow
async def test_new_session_replaces_the_first_that_becomes_idle(node, monkeypatch):
    monkeypatch.setattr(mcp_server, "MAX_SESSIONS", 2)
    gates = asyncio.Queue()

    async def hold():
        gates.put_nowait(gate := asyncio.Event())
        await gate.wait()

    sessions = mcp_server._Sessions(node, {"capabilities": {"hold": hold}}, keep=False)
    try:
        first = asyncio.create_task(sessions.run("a", "await hold()"))
        older = await gates.get()
        second = asyncio.create_task(sessions.run("b", "await hold()\nx = 2\n1"))
        newer = await gates.get()
        later = asyncio.gather(second, sessions.run("c", "3"), sessions.run("b", "x"))
        newer.set()
        assert [step.result.value for step in await later] == [1, 3, 2]
        older.set()
        assert (await first).result.ok
    finally:
        await sessions.close()


@pytest.mark.slow
async def test_binary_files_get_the_space_that_text_leaves(node):
    source = """from pathlib import Path
for name, content in dict(a=b'\\xff' * 12_000, b=b'\\xff' * 5000, c=b'x' * 9000, d=bytes(9000)).items():
    Path(name).write_bytes(content)"""
    async with Client(mcp_server.server(node)) as client:
        answer = await called(client, source)
        assert ([*answer["files"]], [*answer["files_base64"]]) == (["c"], ["b"])
        (zeros,) = (await client.read_resource(answer["resources"]["d"]["uri"])).contents
        assert zeros.blob == "A" * 12_000


@pytest.mark.slow
async def test_call_without_a_session_that_misses_earlier_state_is_told_to_pass_one(node):
    async with Client(mcp_server.server(node)) as client:
        for source in "x * 7", "open('a.csv')", "import tabulate":
            assert "pass the same `session`" in (await called(client, source))["session"]
            assert "session" not in await called(client, source, session="work")
        assert "session" not in await called(client, "1 / 0")


@pytest.mark.slow
@pytest.mark.skipif(not shell_commands(), reason="needs the extra `shell`")
async def test_code_that_misses_the_shells_files_is_told_their_session(node):
    async with Client(mcp_server.server(node, shell_tool=True)) as client:
        assert "run_shell" not in (await called(client, "import mine"))["session"]
        await client.call_tool("run_shell", {"command": "echo x = 7 > mine.py", "session": "work"})
        assert 'pass session="work"' in (await called(client, "import mine"))["session"]
        assert 'pass session="work"' in (await called(client, "open('mine.py')", session="other"))["session"]
        assert "session" not in await called(client, "1 / 0")
        assert "session" not in await called(client, "import absent", session="work")
        assert (await called(client, "import mine; mine.x", session="work"))["value"] == "7"
