"""Timeouts and limits of E2B's commands and code."""

import asyncio
import base64
import json
import struct

import pytest
from waiting import until

from wetware.gateway.e2b import commands
from wetware.gateway.e2b.connect import frame

pytestmark = pytest.mark.slow
SLEEP = frame({"process": {"cmd": "python", "args": ["-c", "import time; time.sleep(280)"]}})


async def create(http, template="base"):
    created = await http.post("/sandboxes", json={"templateID": template})
    return {"x-access-token": created.json()["envdAccessToken"]}


def start(http, access, milliseconds):
    headers = {**access, "content-type": "application/connect+json", "connect-timeout-ms": str(milliseconds)}
    return http.stream("POST", "/process.Process/Start", content=SLEEP, headers=headers)


def messages(body):
    while body:
        end = 5 + struct.unpack_from(">I", body, 1)[0]
        yield json.loads(body[5:end])
        body = body[end:]


async def test_timeout_ends_a_command_without_a_client_and_a_template_can_shorten_it(gateway, monkeypatch):
    monkeypatch.setattr(commands, "_MAX_CLIENT_LEAD_SECONDS", -280)  # as if the gateway were lost
    monkeypatch.setattr("wetware.tokens.templates.AGENT_STEP_SECONDS", 0.01)  # it shortens no timeout
    table = {"accounts": "all", "isolation": "shared", "idle": 250}
    await gateway.admin.set_template("plain", table)
    await gateway.admin.set_template("brief", {**table, "step_limits": {"deadline": 0.1}})
    async with gateway.client() as http:
        access = await create(http, "plain")
        [box] = gateway.node.features.kept.keeper().awake.values()
        for milliseconds in 0, 1000:
            async with start(http, access, milliseconds) as response:
                await anext(response.aiter_raw())
        unlimited = min(box.commands)
        await asyncio.wait_for(until(lambda: list(box.commands) == [unlimited]), 60)

        async with start(http, access, 100) as response:
            assert [*messages(await response.aread())][-1]["error"]["code"] == "deadline_exceeded"
        async with start(http, await create(http, "brief"), 250_000) as response:
            _, notice, end, _ = messages(await response.aread())
        assert b"deadline limit" in base64.b64decode(notice["event"]["data"]["stderr"])
        assert end["event"]["end"]["exitCode"] == 137


async def test_large_last_value_is_shortened_and_a_lost_built_in_is_explained(gateway):
    async with gateway.client() as http:
        access = await create(http)

        async def events(code):
            return (await http.post("/execute", json={"code": code}, headers=access)).text

        found = await events("'x' * 5_000_000")
        assert ("xxx" in found, "above 4 MiB" in found, '"error"' in found) == (True, True, False)
        found = await events("display('x' * 5_000_000); 1 / 0")
        assert '"name": "ZeroDivisionError"' in found
        found = await events("import builtins; builtins.len = None")
        assert ("built-ins" in found, "panic" in found) == (True, False), found
