"""The Model Context Protocol over Streamable HTTP."""

import asyncio
import base64
import contextlib
import json
import re

import httpx2
import pytest
from cluster_of_nodes import all_see_all
from gateways import node_project, running_gateway
from mcp import Client, MCPError
from mcp.client.streamable_http import streamable_http_client
from waiting import until

from wetware import Cluster, Node
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LimitError
from wetware.gateway.headers import read_headers
from wetware.gateway.server import HttpGateway
from wetware.gateway.sessions import EmbeddedBackend
from wetware.gateway.settings import Settings
from wetware.sandbox.files import Files
from wetware.services.blobs.client import Blobs
from wetware.tokens.agent_methods import AgentMethods
from wetware.wasm.python.command_files import shell_commands

needs_shell = pytest.mark.skipif(not shell_commands(), reason="needs the extra `shell`")
LARGE_FILE = "x = open('a.csv', 'w').write('x' * 30_000)"
SLEEP = "import time; time.sleep(1000)"
LEGACY, MODERN = "2025-11-25", "2026-07-28"


@contextlib.asynccontextmanager
async def connected(gateway, token=None, path="/mcp", **options):
    async with (
        gateway.client(token) as http,
        Client(streamable_http_client(gateway.url + path, http_client=http), **options) as client,
    ):
        yield client


async def run(client, source, **arguments):
    answer = await client.call_tool("run_python", {"source": source, **arguments})
    assert answer.structured_content, answer.content
    return answer.structured_content


async def read(client, uri):
    return (await client.read_resource(uri)).contents[0]


def post(http, version, tool, path="/mcp", **arguments):
    """Start a call without the SDK, which would hide the status and the connection."""
    headers = {"accept": "application/json, text/event-stream", "mcp-protocol-version": version}
    params = {"name": tool, "arguments": arguments}
    if version == MODERN:
        headers |= {"mcp-method": "tools/call", "mcp-name": tool}
        meta = {"protocolVersion": version, "clientCapabilities": {}}
        params["_meta"] = {f"io.modelcontextprotocol/{name}": each for name, each in meta.items()}
    message = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}
    return asyncio.create_task(http.post(path, headers=headers, json=message))


def awake(gateway):
    return list(gateway.node.features.kept.keeper().awake.values())


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["auto", "legacy"])
async def test_only_a_named_session_keeps_its_state_and_reports_its_loss(gateway, mode):
    async with connected(gateway, mode=mode) as client, gateway.client() as http:
        single = await run(client, "x = input() + open('a').read(); x", stdin="é", files={"a": "b"})
        assert (single["value"], "session" in single) == ("'éb'", False)
        await until(lambda: not awake(gateway))
        assert "new session" in (await run(client, "x = 1", session="s"))["session"]
        (listed,) = (await http.get("/v2/sandboxes")).json()
        assert listed["metadata"]["wetware.mcp.session"] == "s"
        again = await run(client, "x", session="s")
        assert (again["value"], "session" in again) == ("1", False)
        assert "restarted" in (await run(client, "import os; os._exit(1)", session="s"))["session"]
        await http.delete(f"/sandboxes/{listed['sandboxID']}")
        assert "new session" in (await run(client, "x", session="s"))["session"]
        refused = await client.call_tool("run_python", {"source": "1", "session": "s" * 300})
        assert (refused.is_error, "invalid session" in refused.content[0].text) == (True, True)


@pytest.mark.slow
async def test_tools_describe_their_template_without_its_private_values(gateway):
    table = {"accounts": "all", "limits": {"memory": "99MiB"}, "step_limits": {"deadline": 7}}
    table |= {"packages": ["jinja2"], "installable": ["six"], "network": True, "env": {"A": "hidden"}}
    table |= {"dirs": {"/data": "hidden"}, "capabilities": {"shop": "hidden"}}
    await gateway.admin.set_template("rich", table)
    async with connected(gateway, path="/templates/rich/mcp") as rich, connected(gateway) as plain:
        tool, *others = (await rich.list_tools()).tools
        assert "no network access" in (await plain.list_tools()).tools[0].description
    assert [each.name for each in others] == ["run_shell"] * bool(shell_commands())
    for part in (
        "jinja2",
        "only six",
        "network connections",
        "directory /data",
        "capability shop",
        "99",
        "7.0 s",
    ):
        assert part in tool.description
    assert "hidden" not in tool.description


@pytest.mark.slow
async def test_response_names_the_arguments_that_a_tool_does_not_have(gateway):
    async with connected(gateway) as client:
        answer = await client.call_tool("run_python", {"source": "6 * 7", "timeout": 5})
        assert answer.structured_content["value"] == "42"
        assert answer.structured_content["ignored_arguments"] == ["timeout"]
        assert '"ignored_arguments": ["timeout"]' in answer.content[0].text
        assert "ignored_arguments" not in await run(client, "1", stdin="")


async def test_request_for_a_stream_gets_the_refusal_that_clients_expect(gateway):
    async with gateway.client() as http:
        for path in "/mcp", "/mcp/", "/templates/default/mcp":
            assert (await http.get(path)).status_code == 405


async def test_client_learns_that_its_template_is_missing(gateway):
    with pytest.raises(ExceptionGroup) as raised:
        async with connected(gateway, path="/templates/none/mcp"):
            pass
    assert raised.group_contains(MCPError, match="no template 'none'")


@pytest.mark.guarantee("mcp-sessions")
async def test_mcp_reaches_only_the_sessions_resources_and_templates_of_its_account(gateway):
    token = await gateway.new_token()
    await gateway.admin.set_template("own", {"accounts": [gateway.account], "isolation": "shared"})
    async with connected(gateway) as own, connected(gateway, token) as other, gateway.client(token) as http:
        uri = (await run(own, LARGE_FILE, session="s"))["resources"]["a.csv"]["uri"]
        assert (await read(own, uri)).text == "x" * 30_000
        assert "NameError" in (await run(other, "x", session="s"))["stderr"]
        assert (await post(http, LEGACY, "run_python", "/templates/own/mcp", source="1")).status_code == 404

        blobs = Blobs(gateway.node.guests.blobs.create_handle(PeerId.parse(gateway.account)))
        padding = b" " * len(f"wetware attachments of {gateway.account}\n")
        unrelated = f"wetware://files/{await blobs.put(padding + b'0a/b' + bytes([10]) + b'c')}/0-6"
        for client, tried in (other, uri), (own, unrelated), (own, uri + "0"), (own, "wetware://files/a/0-1"):
            with pytest.raises(MCPError, match="has expired"):
                await read(client, tried)


@pytest.mark.slow
async def test_resource_that_is_read_counts_against_the_bytes_of_its_token(tmp_path):
    async with (
        running_gateway(tmp_path, max_body=2000, max_upload=2000) as gateway,
        connected(gateway) as client,
    ):
        uri = (await run(client, LARGE_FILE))["resources"]["a.csv"]["uri"]
        with pytest.raises(MCPError, match="too many bytes"):
            await read(client, uri)


@pytest.mark.slow
async def test_output_is_returned_if_its_resources_cannot_be_stored(gateway, monkeypatch):
    async def refuse(_self, content):
        raise LimitError("the disk is full", limit="blobs")

    monkeypatch.setattr(AgentMethods, "store_attachments", refuse)
    async with connected(gateway) as client:
        answer = await run(client, f"{LARGE_FILE}; x")
    assert answer["value"] == "30000"
    assert "the disk is full" in answer["lost_resources"]["reason"]


@pytest.mark.slow
async def test_sessions_and_resources_are_reached_through_another_gateway_and_node(gateway, tmp_path):
    source = "for x in range(22): open(f'{x:02}.bin', 'wb').write(bytes([x, 255]) * 15_000)"
    async with contextlib.AsyncExitStack() as stack:
        enter = stack.enter_async_context
        answer = await run(await enter(connected(gateway)), source, session="s")
        node = await enter(Node(data=tmp_path / "second", blob_dir=tmp_path / "second-blobs"))
        await all_see_all([gateway.cluster, await enter(Cluster(node, runtime=gateway.runtime))])
        server = stack.enter_context(contextlib.closing(HttpGateway(Settings(listen="127.0.0.1:0"))))
        await enter(server.serving(EmbeddedBackend(node)))
        await node.features.tokens.service().registry.tokens()  # waits until it has joined the store
        gateway.url = server.url
        client = await enter(connected(gateway))
        assert (await run(client, "x", session="s"))["value"] == "21"
        name, entry = json.loads((await read(client, answer["more_resources"]["uri"])).text).popitem()
        content = base64.b64decode((await read(client, entry["uri"])).blob)
        assert content == bytes([int(name[:2]), 255]) * 15_000


@pytest.mark.slow
@pytest.mark.parametrize("version", [LEGACY, MODERN])
async def test_disconnecting_stops_the_code_and_keeps_only_a_named_session(gateway, version, caplog):
    async with gateway.client() as http:
        request = post(http, version, "run_python", source=SLEEP)
        await until(lambda: any(box.life.uses for box in awake(gateway)))
        request.cancel()
        await until(lambda: not awake(gateway))

        await post(http, version, "run_python", source="x = 'ke'", session="s")
        request = post(http, version, "run_python", source=SLEEP, session="s")
        await until(lambda: awake(gateway)[0].life.uses)
        request.cancel()
        assert "kept" in (await post(http, version, "run_python", source="x + 'pt'", session="s")).text
    assert not caplog.records


@pytest.mark.slow
async def test_notification_cancels_only_the_call_of_its_own_client(gateway, caplog):
    async def send(http, method, params, headers=None, **fields):
        return await http.post(
            "/mcp", headers=headers, json={"jsonrpc": "2.0", "method": method, "params": params, **fields}
        )

    hello = {"protocolVersion": LEGACY, "capabilities": {}, "clientInfo": {"name": "a", "version": "1"}}
    cancel, header = ("notifications/cancelled", {"requestId": 1}), "mcp-session-id"
    async with gateway.client() as http, gateway.client(await gateway.new_token()) as stranger:
        own, sibling = [(await send(http, "initialize", hello, id=0)).headers[header] for _ in range(2)]
        http.headers[header] = own
        source = "import os, time\nwhile not os.path.exists('go'): time.sleep(0.01)\nx = 'ke' + 'pt'; x"
        request = post(http, LEGACY, "run_python", source=source, session="s")
        await until(lambda: any(box.life.uses for box in awake(gateway)))
        await send(stranger, *cancel, {header: own})
        await send(http, *cancel, {header: sibling})
        await Files(awake(gateway)[0].owner.running.connect).write("go", "")
        assert "kept" in (await request).text

        request = post(http, LEGACY, "run_python", source=SLEEP, session="s")
        await until(lambda: awake(gateway)[0].life.uses)
        await send(http, *cancel)
        assert "result" not in (await request).text
        assert "kept" in (await post(http, LEGACY, "run_python", source="x", session="s")).text
    assert not caplog.records


@pytest.mark.slow
@pytest.mark.parametrize(
    ("version", "tool"), [(MODERN, "run_python"), pytest.param(LEGACY, "run_shell", marks=needs_shell)]
)
async def test_revoking_a_token_ends_its_mcp_call_and_its_code(gateway, version, tool):
    async with gateway.client() as http:
        request = post(http, version, tool, source=SLEEP, command="sleep 1000", session="s")
        await until(
            lambda: any(box.commands if tool == "run_shell" else box.life.uses for box in awake(gateway))
        )
        await gateway.admin.revoke(gateway.token_id)
        with contextlib.suppress(httpx2.RemoteProtocolError):  # the guard cuts a stream that is slow to end
            assert "revoked" in (await request).text
        await until(lambda: not any(box.life.uses for box in awake(gateway)))
        assert (await post(http, version, tool)).status_code == 401


@needs_shell
@pytest.mark.slow
async def test_shell_shares_files_with_python_and_has_the_deadline_of_its_template(gateway):
    await gateway.admin.set_template("short", {"accounts": "all", "step_limits": {"deadline": 0.1}})
    async with connected(gateway, path="/templates/isolated/mcp") as client:
        answer = await client.call_tool(
            "run_shell", {"command": "read a; echo $a > a; exit 3", "stdin": "b\n"}
        )
        assert (answer.is_error, "3" in answer.structured_content["end"]) == (True, True)
        assert (await run(client, "open('a').read()", session="default"))["value"] == repr("b\n")
        assert 'pass session="default"' in (await run(client, "open('a')"))["session"]
        assert "pass session" not in str(await run(client, "open('typo')", session="default"))
        await until(lambda: len(awake(gateway)) == 1)
        await awake(gateway)[0].owner.running.close()
        await until(lambda: not awake(gateway))
        answers = [await client.call_tool("run_shell", {"command": ":"}) for _ in range(2)]
        assert ["restarted" in each.content[0].text for each in answers] == [True, False]
    async with connected(gateway, path="/templates/short/mcp") as client:
        answer = await client.call_tool("run_shell", {"command": "sleep 1000"})
        assert "deadline" in answer.structured_content["end"]


# The other scenarios need the tools, prompts and resources of the protocol's example server, or optional
# features that the gateway does not announce.
SCENARIOS = (
    "server-initialize",
    "ping",
    "server-sse-multiple-streams",
    "tools-list",
    "resources-list",
    "prompts-list",
    "dns-rebinding-protection",
)


@pytest.mark.slow
async def test_official_conformance_tool_passes(gateway, tmp_path, monkeypatch):
    def with_token(pairs):  # the tool has no option for a header
        return read_headers(
            [*pairs, (b"authorization", gateway.environment["WW_MCP_AUTHORIZATION"].encode())]
        )

    monkeypatch.setattr("wetware.gateway.guard.read_headers", with_token)
    project = await asyncio.to_thread(
        node_project, "mcp-conformance", "@modelcontextprotocol/conformance@0.1.16"
    )
    command = project / "node_modules/.bin/conformance", "server", "--url", gateway.environment["WW_MCP_URL"]
    # One run of all scenarios is faster than a process for each. Its exit code counts the others too.
    output = await gateway.run_client("sh", "-c", '"$@" || true', "sh", *command, cwd=tmp_path)
    assert set(re.findall(r"(\S+): [1-9]\d* passed, 0 failed", output)) >= set(SCENARIOS), output


@needs_shell
@pytest.mark.slow
async def test_loss_is_reported_after_a_command_that_failed(gateway):
    async with connected(gateway) as client:
        await run(client, "x = 1", session="default")
        gateway.node.find(gateway.node.ps()[-1].pid).kill()
        await until(lambda: not gateway.node.features.kept.keeper().awake)
        assert (await client.call_tool("run_shell", {"command": "true", "cwd": "/absent"})).is_error
        for is_told in True, False:
            answer = await client.call_tool("run_shell", {"command": "echo ran"})
            assert (answer.structured_content["stdout"], "restarted" in str(answer)) == ("ran\n", is_told)
