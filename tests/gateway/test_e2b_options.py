"""An option that E2B's API accepts holds for its sandbox, and for the forks of that."""

import asyncio
import json

import pytest
from gateways import running_gateway
from old_guest import AS_IF_OLD
from tiny_wheels import make_wheel
from web_server import WebServer

import wetware
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.kept.node.ledger import Address, Record
from wetware.kept.records import SandboxInfo
from wetware.kv.internal_records import InternalRecords

pytestmark = pytest.mark.slow

SHARED = {"accounts": "all", "isolation": "shared"}
GRANTS = """
import contextlib, socket, urllib.request
reached = []
for name, attempt in dict(
    tcp=lambda: socket.create_connection(("127.0.0.1", PORT)).close(),
    http=lambda: urllib.request.urlopen("http://web.test/").read(),
    object=lambda: shop,
    installer=lambda: __import__("leaf"),
).items():
    with contextlib.suppress(Exception):
        attempt()
        reached.append(name)
" ".join(reached) or "none"
"""


async def create(http, **options):
    created = await http.post("/v2/sandboxes", json={"templateID": "base", **options})
    assert created.status_code == 201, created.text
    return created.json()["sandboxID"]


async def execute(http, sandbox, source):
    response = await http.post("/execute", json={"code": source}, headers={"e2b-sandbox-id": sandbox})
    assert response.status_code == 200, response.text
    return [json.loads(line) for line in response.text.splitlines()]


async def value(http, sandbox, source):
    return (await execute(http, sandbox, source))[-1]["text"]


@pytest.mark.guarantee("e2b-routes")
async def test_sandbox_without_internet_gets_no_grant_after_any_start(tmp_path, monkeypatch):
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(make_wheel(tmp_path, "leaf", files={"leaf.py": ""})))
    online = {**SHARED, "network": True, "installable": ["leaf"], "capabilities": {"shop": "cluster/shop"}}
    async with (
        WebServer({"/": "page"}) as web,
        running_gateway(tmp_path, http=[f"web.test={web.at}"], tcp=[web.at]) as gateway,
        gateway.client() as http,
    ):

        async def reached(sandbox):
            await execute(http, sandbox, "%pip install leaf")
            return await value(http, sandbox, GRANTS.replace("PORT", str(web.port)))

        early = await create(http, allow_internet_access=False)
        await http.post(f"/sandboxes/{early}/pause")
        await gateway.admin.set_template("default", online)
        late = await create(http, network={"denyOut": ["0.0.0.0/0"], "allowPublicTraffic": False})
        of_sleeping = (await http.post(f"/v1/sandboxes/{early}/forks", json={"key": "k"})).json()["id"]
        of_awake = (await http.post(f"/sandboxes/{late}/fork")).json()[0]["sandbox"]["sandboxID"]
        await http.post("/files?path=a", content=b"wakes it", headers={"e2b-sandbox-id": early})
        await execute(http, late, "import os; os._exit(1)")
        assert [await reached(each) for each in (early, late, of_sleeping, of_awake)] == ["none"] * 4
        listed = (await http.get("/v2/sandboxes")).json()
        assert [(each["templateID"], each["allowInternetAccess"]) for each in listed] == [("base", False)] * 4
        assert web.connections == 0

        body, key = {"templateID": "base:default"}, {"idempotency-key": "k"}
        control = (await http.post("/sandboxes", json=body, headers=key)).json()["sandboxID"]
        assert await reached(control) == "tcp http object installer"
        refused = await http.post("/sandboxes", json={**body, "allow_internet_access": False}, headers=key)
        assert "belongs to a sandbox with internet" in refused.text


@pytest.mark.guarantee("e2b-routes")
async def test_variable_of_the_client_overrides_the_template_but_not_a_secret(gateway):
    source = "import os; ' '.join(map(os.getenv, ['MODE', 'TOKEN', 'HOME', 'USER']))"
    table = {**SHARED, "env": {"MODE": "template", "HOME": "/tmp"}, "secrets": {"TOKEN": "mail"}}
    await gateway.admin.set_template("default", table)
    async with wetware.connect(runtime=gateway.runtime, key=(key := ephemeral_key())) as client:
        await client.secrets.set("mail", "sesame")
    async with gateway.client(await gateway.new_token(str(key.peer))) as http:
        sandbox = await create(http, envVars={"MODE": "client", "TOKEN": "forged"})
        warning, result = await execute(http, sandbox, source)
        assert "secrets take precedence over these variables: TOKEN." in warning["text"]
        assert result["text"] == "client sesame /tmp user"
        await execute(http, sandbox, "os._exit(1)")
        assert await value(http, sandbox, source) == "client sesame /tmp user"

        async def token_after_waking(secret):
            await http.post(f"/sandboxes/{sandbox}/pause")
            async with wetware.connect(runtime=gateway.runtime, key=key) as client:
                await client.secrets.set("mail", secret)
            await http.post(f"/sandboxes/{sandbox}/resume", json={})
            return await value(http, sandbox, "[os.environ['TOKEN'], os.environ.update(TOKEN='own')][0]")

        assert [await token_after_waking(each) for each in ("second", "second")] == ["second", "own"]
        await execute(http, sandbox, AS_IF_OLD)
        assert [await token_after_waking(each) for each in ("third", "third")] == ["third", "own"]


async def test_forks_have_one_state_and_their_own_timeout(gateway):
    async with gateway.client() as http:
        sandbox = await create(http, timeout=1000)
        await execute(http, sandbox, "x = [1]")
        path, body = f"/sandboxes/{sandbox}/fork", {"count": 2, "timeout": 10**6}
        first, again = [await http.post(path, json=body, headers={"idempotency-key": "k"}) for _ in "12"]
        forks = [each["sandbox"] for each in first.json()]
        ids = [each["sandboxID"] for each in forks]
        assert (first.status_code, [each["sandbox"]["sandboxID"] for each in again.json()]) == (201, ids)
        assert [await value(http, each, "x.append(2); x") for each in (*ids, sandbox)] == ["[1, 2]"] * 3
        assert all(each["endAt"][:10] > each["startedAt"][:10] for each in forks)

        await execute(http, sandbox, "from threading import *; (t := Thread(target=Event().wait)).start()")
        bodies = {}, {"count": 21}, {"timeout": -1}
        assert [(await http.post(path, json=each)).status_code for each in bodies] == [409, 400, 400]
        assert await value(http, sandbox, "t.is_alive()") == "True"
        assert len((await http.get("/sandboxes")).json()) == 3


async def test_indented_code_runs_and_other_code_is_unchanged(gateway):
    cases = {"\n    if 1:\n        x = 'a'\n  \n    x\n    ": "a", "  # note\n'''a\n  b\n  '''": "a\n  b\n  "}
    async with gateway.client() as http:
        sandbox = await create(http)
        assert {source: await value(http, sandbox, source) for source in cases} == cases


async def test_older_routes_refresh_resume_and_list(gateway):
    async with gateway.client() as http:
        sandbox = await create(http, timeout=1000, autoPause=True)
        path, ends = f"/sandboxes/{sandbox}", []
        for seconds in 0, 100, 3000:
            assert (await http.post(f"{path}/refreshes", json={"duration": seconds})).status_code == 204
            ends.append((await http.get(path)).json()["endAt"])
        assert ends[0] == ends[1] < ends[2]
        assert [each["sandboxID"] for each in (await http.get("/sandboxes")).json()] == [sandbox]
        await http.post(f"{path}/pause")
        assert (await http.get("/sandboxes")).json() == []
        for pauses, status in (False, 501), (True, 201):
            assert (await http.post(f"{path}/resume", json={"autoPause": pauses})).status_code == status


async def test_page_of_a_listing_is_current_and_reads_only_its_own_records(gateway, monkeypatch):
    async def late_changes(*arguments, changes=InternalRecords.changes):
        found = await changes(*arguments)
        await asyncio.sleep(0.05)
        return found

    monkeypatch.setattr(InternalRecords, "changes", late_changes)
    store, ids = (
        InternalRecords(gateway.node.features.kv.store.service),
        [f"{n * 7 % 250:020x}" for n in range(250)],
    )
    async with gateway.client() as http:
        assert (await http.get("/v2/sandboxes")).json() == []
        for first in 0, 125:  # as another node would create them
            records = {
                Address(gateway.account, ids[n]).record: Record(
                    created=n + 1, metadata={"k": str(n % 120)}
                ).encode()
                for n in range(first, first + 125)
            }
            await store.commit(put=records)
        described, encode = [], SandboxInfo.encode
        monkeypatch.setattr(SandboxInfo, "encode", lambda info: described.append(info) or encode(info))

        async def pages(**query):
            found, token = [], ""
            while token is not None:
                response = await http.get("/v2/sandboxes", params={**query, "nextToken": token})
                found += [each["sandboxID"] for each in response.json()]
                token = response.headers.get("x-next-token")
            return found

        assert await pages(limit=25) == ids[::-1]
        assert len(described) == 250 + 9
        assert await pages(order="asc") == ids
        assert await pages(order="asc", limit=2, metadata="k=3") == ids[3::120]
        await http.delete(f"/sandboxes/{ids[-1]}")
        assert (await http.get("/v2/sandboxes?limit=1")).json()[0]["sandboxID"] == ids[-2]
