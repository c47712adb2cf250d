"""E2B's API, without its clients."""

import asyncio
import gzip
import json

from gateways import running_gateway

from wetware.gateway.e2b import code, commands, files, lifecycle
from wetware.gateway.e2b.connect import frame


async def create(http, **options):
    created = await http.post("/v2/sandboxes", json={"templateID": "base", **options})
    assert created.status_code == 201, created.text
    return created.json()["sandboxID"], {"x-access-token": created.json()["envdAccessToken"]}


async def execute(http, access, source, **fields):
    response = await http.post("/execute", json={"code": source, **fields}, headers=access)
    assert response.status_code == 200, response.text
    return [json.loads(line) for line in response.text.splitlines()]


async def test_tracebacks_are_errors_and_not_logs(gateway):
    logged = "import traceback\ntry: 1 / 0\nexcept Exception: traceback.print_exc()\n"
    cases = {
        "raise ValueError('a: b\\nc')": ("ValueError", "a: b\nc"),
        "try: 1 / 0\nexcept Exception: {}['k']": ("KeyError", "'k'"),
        "class E(Exception): pass\nraise E": ("E", ""),
        "def (": ("SyntaxError", "invalid syntax"),
    }
    async with gateway.client() as http:
        _, access = await create(http)
        for source, expected in cases.items():
            (error,) = await execute(http, access, source)
            assert (error["name"], error["value"]) == expected
        log, error = await execute(http, access, f"{logged}[][0]")
        assert log["text"].endswith("ZeroDivisionError: division by zero\n")
        assert error["name"] == "IndexError"
        assert "ZeroDivisionError" not in error["traceback"]
        assert [each["type"] for each in await execute(http, access, logged)] == ["stderr"]


async def test_variables_of_one_execution_end_with_it(gateway):
    source = "import os; [os.getenv('A'), os.getenv('B'), os.getcwd()]"
    async with gateway.client() as http:
        _, access = await create(http, envVars={"A": "1"})
        (during,) = await execute(http, access, source, env_vars={"A": "2", "B": "'"})
        (after,) = await execute(http, access, source)
    assert (during["json"], after["json"]) == (["2", "'", "/home/user"], ["1", None, "/home/user"])


async def test_disconnecting_interrupts_the_code_and_keeps_the_variables(gateway):
    source = "import time; x = 5; print('begun', flush=True); time.sleep(1000)"
    async with gateway.client() as http:
        _, access = await create(http)
        async with http.stream("POST", "/execute", json={"code": source}, headers=access) as response:
            lines = response.aiter_lines()
            assert "begun" in await anext(lines)
        assert (await execute(http, access, "x"))[-1]["text"] == "5"


async def test_what_is_outside_the_subset_is_refused(gateway):
    async with gateway.client() as http:
        sandbox, access = await create(http, allow_internet_access=False)
        await gateway.admin.set_template("online", {"accounts": "all", "network": True})
        options = {
            "allow_internet_access": False,
            "network": {"denyOut": ["0.0.0.0/0"]},
            "memoryMB": 9,
            "new": 0,
        }
        responses = await asyncio.gather(
            *(
                http.post("/sandboxes", json={"templateID": "online", name: value})
                for name, value in options.items()
            ),
            http.get(f"/sandboxes/{sandbox}/metrics"),
            http.post(f"/sandboxes/{sandbox}/pause", json={"memory": False}),
            http.post("/v3/templates"),
            http.post("/contexts", headers=access),
            http.post("/execute", json={"code": "1", "language": "r"}, headers=access),
            http.post("/filesystem.Filesystem/CreateWatcher", json={}, headers=access),
            http.get("/files?path=a&username=ada", headers=access),
            http.get("/health", headers={"host": f"8080-{sandbox}.localhost"}),
        )
    assert [(each.status_code, "not supported" in each.text) for each in responses] == [(501, True)] * 12


async def test_compressed_upload_is_bounded_and_checked(tmp_path):
    async with running_gateway(tmp_path, max_upload=1 << 20) as gateway, gateway.client() as http:
        _, access = await create(http)
        headers, fitting = {**access, "content-encoding": "gzip"}, gzip.compress(bytes(1 << 20))
        bodies = gzip.compress(bytes(2 << 20)), fitting[:-4], fitting + b"more", b"plain", fitting
        statuses = [
            (await http.post("/files?path=a", content=each, headers=headers)).status_code for each in bodies
        ]
        assert statuses == [413, 400, 400, 400, 200]
        assert (await http.get("/files?path=~/a", headers=access)).content == bytes(1 << 20)


async def test_listing_is_filtered_and_paged_by_age(gateway):
    async with gateway.client() as http:
        made = [(await create(http, metadata={"k": value}))[0] for value in ("a b", "other", "a b")]
        query = {"metadata": "k=a%2520b", "limit": 1}
        first = await http.get("/v2/sandboxes", params=query)
        second = await http.get("/v2/sandboxes", params={**query, "nextToken": first.headers["x-next-token"]})
    assert [each["sandboxID"] for each in first.json() + second.json()] == [made[2], made[0]]
    assert "x-next-token" not in second.headers


async def test_no_e2b_route_reaches_the_sandbox_of_another_account(gateway):
    fields = {"code": "1", "path": "a", "source": "a", "destination": "b", "signal": "SIGNAL_SIGKILL"}
    fields |= {"process": {"cmd": "python", "pid": 2}, "input": {"stdin": ""}}
    async with gateway.client() as own, gateway.client(await gateway.new_token()) as other:
        sandbox, access = await create(own)
        await own.post("/files?path=a", content=b"mine", headers=access)
        managing = [each for each in lifecycle.router.routes if "{sandbox_id}" in each.path]
        for route in managing:
            response = await other.request(min(route.methods), route.path.format(sandbox_id=sandbox))
            assert response.status_code == 404, route.path
        using = [
            each
            for module in (code, commands, files)
            for each in module.router.routes
            if "{" not in each.path
        ]
        for route in using:
            is_stream = route.path.endswith(("/Start", "/Connect"))
            kind, body = ("connect+json", frame(fields)) if is_stream else ("json", json.dumps(fields))
            headers = {"e2b-sandbox-id": sandbox, "content-type": f"application/{kind}"}
            response = await other.request(
                min(route.methods), f"{route.path}?path=a", content=body, headers=headers
            )
            assert b"The sandbox was not found" in response.content, route.path
        assert (len(managing), len(using)) == (7, 15)
        assert (await other.get("/v2/sandboxes")).json() == []
        assert (await own.get("/files?path=a", headers={"host": f"49983-{sandbox}.localhost"})).text == "mine"
