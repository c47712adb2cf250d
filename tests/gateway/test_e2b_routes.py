"""E2B's API, without its clients."""

import asyncio
import base64
import gzip
import json
import re

import httpx2
import pytest
from gateways import routes_of, running_gateway
from pydantic import TypeAdapter, ValidationError

from wetware.gateway.e2b import code
from wetware.gateway.e2b.common import Strings
from wetware.gateway.e2b.connect import frame


async def create(http, **options):
    created = await http.post("/v2/sandboxes", json={"templateID": "base", **options})
    assert created.status_code == 201, created.text
    return created.json()["sandboxID"], {"x-access-token": created.json()["envdAccessToken"]}


async def execute(http, access, source, **fields):
    response = await http.post("/execute", json={"code": source, **fields}, headers=access)
    assert response.status_code == 200, response.text
    return [json.loads(line) for line in response.text.splitlines()]


@pytest.mark.slow
async def test_tracebacks_are_errors_and_not_logs(gateway):
    logged = "import traceback\ntry: 1 / 0\nexcept Exception: traceback.print_exc()\n"
    cases = {
        "raise ValueError('a: b\\nc')": ("ValueError", "a: b\nc"),
        "try: 1 / 0\nexcept Exception: {}['k']": ("KeyError", "'k'"),
        "class E(Exception): pass\nraise E": ("E", ""),
        "def (": ("SyntaxError", "invalid syntax"),
        "raise OSError('Traceback (most recent call last):\\nKeyError: 1')": (
            "OSError",
            "Traceback (most recent call last):\nKeyError: 1",
        ),
        "raise SystemExit(3)": ("SystemExit", "3"),
    }
    async with gateway.client() as http:
        _, access = await create(http)
        for source, expected in cases.items():
            (error,) = await execute(http, access, source)
            assert (error["name"], error["value"]) == expected
        *log, error = await execute(http, access, f"{logged}[][0]")
        assert "".join(each["text"] for each in log).endswith("ZeroDivisionError: division by zero\n")
        assert error["name"] == "IndexError"
        assert "ZeroDivisionError" not in error["traceback"]
        assert {each["type"] for each in await execute(http, access, logged)} == {"stderr"}
        source = "import sys; sys.tracebacklimit = 0; raise OSError('x' * 10**6)"
        (error,) = await execute(http, access, source)
        await execute(http, access, "del sys.tracebacklimit")
        assert (error["name"], error["value"]) == ("OSError", "x" * 10**6)
        *_, error = await execute(http, access, f"{logged}import os; os._exit(1)")
        assert (error["name"], error["value"]) == ("SystemExit", "1")
        *_, result = await execute(http, access, "divmod(7, 2)")
        assert (result["text"], result["json"]) == ("(3, 1)", [3, 1])


@pytest.mark.slow
async def test_stderr_is_streamed_after_a_traceback_and_a_kill_breaks_the_response(gateway):
    source = (
        "import sys, time\nprint('Traceback (most recent call last):', file=sys.stderr)\ntime.sleep(1000)"
    )
    async with gateway.client() as http:
        sandbox, access = await create(http)
        async with http.stream("POST", "/execute", json={"code": source}, headers=access) as response:
            lines = response.aiter_lines()
            assert "Traceback" in await anext(lines)
            await http.delete(f"/sandboxes/{sandbox}")
            with pytest.raises(httpx2.RemoteProtocolError):
                await anext(lines)


@pytest.mark.slow
async def test_revocation_gives_its_reason_and_breaks_the_response(gateway, monkeypatch):
    monkeypatch.setattr("wetware.gateway.exchange.Exchange.end.__defaults__", (60.0,))  # for the last message
    body = {"code": "import time; print(flush=True); time.sleep(1000)"}
    async with gateway.client() as http:
        _, access = await create(http)
        async with http.stream("POST", "/execute", json=body, headers=access) as response:
            lines = response.aiter_lines()
            await anext(lines)
            await gateway.admin.revoke(gateway.token_id)
            assert "revoked" in await anext(lines)
            with pytest.raises(httpx2.RemoteProtocolError):
                await anext(lines)


@pytest.mark.guarantee("e2b-routes")
@pytest.mark.slow
async def test_variables_reach_no_other_call_command_or_saved_state(gateway):
    show, secret = "import os; print(os.getenv('KEY'))", {"KEY": "hunter2"}
    async with gateway.client() as http:
        sandbox, access = await create(http)

        async def seen(**variables):
            return (await execute(http, access, show, env_vars=variables))[-1]["text"].strip()

        async def command():
            body = frame({"process": {"cmd": "python", "args": ["-c", show]}})
            headers = {**access, "content-type": "application/connect+json"}
            text = (await http.post("/process.Process/Start", content=body, headers=headers)).text
            return base64.b64decode(re.search('"stdout": "(.*?)"', text)[1]).decode().strip()

        assert await asyncio.gather(seen(KEY="a"), seen(), seen(KEY="b"), seen()) == [
            "a",
            "None",
            "b",
            "None",
        ]
        for failing in "1 / 0", "def (", "exit(2)", "os.environ.clear(); 1 / 0":
            (error,) = await execute(http, access, failing, env_vars=secret)
            assert failing in error["traceback"]
            assert await seen() == "None"
        body = {"code": f"{show}; import time; time.sleep(1000)", "env_vars": secret}
        for pauses in False, True:
            async with http.stream("POST", "/execute", json=body, headers=access) as response:
                lines = response.aiter_lines()
                assert "hunter2" in await anext(lines)
                assert await command() == "None"
                if pauses:
                    assert (await http.post(f"/sandboxes/{sandbox}/pause")).status_code == 204
            assert (await seen(), await seen(KEY="c")) == ("None", "c")
        assert "hunter2" not in str(await execute(http, access, "globals()"))


@pytest.mark.slow
async def test_variables_of_one_execution_end_with_it(gateway):
    source = "import os; [os.getenv('A'), os.getenv('B'), os.getcwd()]"
    async with gateway.client() as http:
        _, access = await create(http, envVars={"A": "1"})
        await execute(http, access, "7")
        assert (await execute(http, access, "_", env_vars={"A": "3"}))[0]["text"] == "7"
        (during,) = await execute(http, access, source, env_vars={"A": "2", "B": "'"})
        (after,) = await execute(http, access, source)
    assert (during["json"], after["json"]) == (["2", "'", "/home/user"], ["1", None, "/home/user"])


@pytest.mark.slow
async def test_disconnecting_interrupts_the_code_and_keeps_the_variables(gateway):
    source = "import time; x = 5; print('begun', flush=True); time.sleep(1000)"
    async with gateway.client() as http:
        _, access = await create(http)
        async with http.stream("POST", "/execute", json={"code": source}, headers=access) as response:
            lines = response.aiter_lines()
            assert "begun" in await anext(lines)
        assert (await execute(http, access, "x"))[-1]["text"] == "5"


@pytest.mark.guarantee("e2b-routes")
@pytest.mark.slow
async def test_what_is_outside_the_subset_is_refused(gateway):
    async with gateway.client() as http:
        sandbox, access = await create(http, allow_internet_access=False)
        await gateway.admin.set_template("online", {"accounts": "all", "network": True})
        networks = {"denyOut": ["10.0.0.0/8"]}, {"denyOut": ["0.0.0.0/0"], "allowOut": ["10.0.0.1"]}
        options = [*(("network", each) for each in networks), ("memoryMB", 9), ("new", 0)]
        responses = await asyncio.gather(
            *(http.post("/sandboxes", json={"templateID": "online", name: value}) for name, value in options),
            http.get(f"/sandboxes/{sandbox}/metrics"),
            http.post(f"/sandboxes/{sandbox}/pause", json={"memory": False}),
            http.post("/v3/templates"),
            http.post("/contexts", headers=access),
            http.post("/execute", json={"code": "1", "language": "r"}, headers=access),
            http.post("/filesystem.Filesystem/CreateWatcher", json={}, headers=access),
            http.get("/files?path=a&username=ada", headers=access),
            http.get("/health", headers={"e2b-sandbox-id": sandbox, "e2b-sandbox-port": "8080"}),
        )
    assert [(each.status_code, "not supported" in each.text) for each in responses] == [(501, True)] * 12
    assert "`ww template set`" in next(each.text for each in responses if each.url.path == "/v3/templates")


@pytest.mark.slow
async def test_compressed_upload_is_bounded_and_checked(tmp_path):
    async with running_gateway(tmp_path, max_upload=1 << 20) as gateway, gateway.client() as http:
        _, access = await create(http)
        headers, fitting = {**access, "content-encoding": "gzip"}, gzip.compress(bytes(1 << 20))
        bodies = fitting, fitting[:-4], fitting + b"more", b"plain", gzip.compress(b"x" * (2 << 20))
        statuses = [
            (await http.post("/files?path=a", content=each, headers=headers)).status_code for each in bodies
        ]
        assert statuses == [200, 400, 400, 400, 413]
        assert (await http.get("/files?path=~/a", headers=access)).content == bytes(1 << 20)


@pytest.mark.slow
async def test_listing_is_filtered_and_paged_by_age(gateway):
    async with gateway.client() as http:
        made = [(await create(http, metadata={"k": value}))[0] for value in ("a b", "other", "a b")]
        query = {"metadata": "k=a%2520b", "limit": 1}
        first = await http.get("/v2/sandboxes", params=query)
        second = await http.get("/v2/sandboxes", params={**query, "nextToken": first.headers["x-next-token"]})
    assert [each["sandboxID"] for each in first.json() + second.json()] == [made[2], made[0]]
    assert "x-next-token" not in second.headers


@pytest.mark.guarantee("e2b-routes")
async def test_no_e2b_route_reaches_the_sandbox_of_another_account(gateway):
    fields = {"code": "1", "path": "a", "source": "a", "destination": "b", "signal": "SIGNAL_SIGKILL"}
    fields |= {"process": {"cmd": "python", "pid": 2}, "input": {"stdin": ""}}
    async with gateway.client() as own, gateway.client(await gateway.new_token()) as other:
        sandbox, access = await create(own)
        await own.post("/files?path=a", content=b"mine", headers=access)
        managing = [each for each in routes_of(gateway.server.api) if "{sandbox_id}" in each.path]
        for route in managing:
            response = await other.request(min(route.methods), route.path.format(sandbox_id=sandbox))
            assert response.status_code == 404, route.path
        using = [each for each in routes_of(gateway.server.ports) if "{method}" not in each.path]
        for route in using:
            is_stream = route.path.endswith(("/Start", "/Connect"))
            kind, body = ("connect+json", frame(fields)) if is_stream else ("json", json.dumps(fields))
            headers = {"e2b-sandbox-id": sandbox, "content-type": f"application/{kind}"}
            response = await other.request(
                min(route.methods), f"{route.path}?path=a", content=body, headers=headers
            )
            assert b"The sandbox was not found" in response.content, route.path
        assert (len(managing), len(using)) == (9, 16)
        assert [(await other.get(path)).json() for path in ("/sandboxes", "/v2/sandboxes")] == [[], []]
        assert (await own.get("/files?path=a", headers={"host": f"49983-{sandbox}.localhost"})).text == "mine"


@pytest.mark.slow
async def test_form_is_written_only_if_it_is_complete_and_needs_no_disk(gateway, monkeypatch):
    content = bytes(2 << 20)
    part = b'--b\r\ncontent-disposition: form-data; name="file"; filename="a"\r\n\r\n' + content
    monkeypatch.delattr("tempfile.SpooledTemporaryFile.rollover")
    async with gateway.client() as http:
        _, access = await create(http)
        headers = {**access, "content-type": "multipart/form-data; boundary=b"}
        for body, status in (part + b"\r\n--b--", 200), (part + b"\r\n" + part, 400), (b"nonsense", 400):
            assert (await http.post("/files", content=body, headers=headers)).status_code == status
        assert (await http.get("/files?path=a", headers=access)).content == content


@pytest.mark.slow
async def test_link_is_described_by_its_target_but_not_entered(gateway):
    source = "import os; os.mkdir('d'); os.symlink('..', 'd/up'); os.symlink('/none', 'broken')"
    async with gateway.client() as http:
        _, access = await create(http)
        assert await execute(http, access, source) == []

        async def call(method, **fields):
            return (await http.post(f"/filesystem.Filesystem/{method}", json=fields, headers=access)).json()

        listed = (await call("ListDir", depth=9))["entries"]
        assert [(each["name"], each["type"], each["size"], each.get("symlinkTarget")) for each in listed] == [
            ("broken", "FILE_TYPE_SYMLINK", "0", "/none"),
            ("d", "FILE_TYPE_DIRECTORY", "4096", None),
            ("up", "FILE_TYPE_DIRECTORY", "4096", "/home/user"),
        ]
        assert [(await call("Stat", path=each["path"]))["entry"] for each in listed] == listed
        assert (await call("Move", source="broken", destination="b"))["entry"]["symlinkTarget"] == "/none"


@pytest.mark.slow
async def test_silent_code_keeps_its_connection_alive(gateway, monkeypatch):
    for name in "_HEADERS_SECONDS", "KEEP_ALIVE_SECONDS":
        monkeypatch.setattr(code, name, 0.01)
    async with gateway.client() as http:
        _, access = await create(http)
        body = {"code": "import time; time.sleep(100)"}
        async with http.stream("POST", "/execute", json=body, headers=access) as response:
            lines = response.aiter_lines()
            assert json.loads(await anext(lines)) == {"type": "keepalive"}


@pytest.mark.slow
async def test_displayed_json_is_decoded_if_every_client_can_parse_it(gateway):
    source = "for each in [1], [float('nan')]: display({'application/json': each}, raw=True)"
    async with gateway.client() as http:
        shown = await execute(http, (await create(http))[1], source)
    assert [each["json"] for each in shown if "json" in each] == [[1]]


@pytest.mark.slow
async def test_template_of_another_account_is_not_found(gateway):
    await gateway.admin.set_template("default", {"accounts": []})
    async with gateway.client() as http:
        for name in "unknown", "default", "base", "code-interpreter-v1":
            assert (await http.post("/sandboxes", json={"templateID": name})).status_code == 404


async def test_validation_of_a_large_body_stops_at_its_first_problem(gateway):
    fields = dict.fromkeys(map(str, range(200)), 0)
    with pytest.raises(ValidationError, match=r"^1 validation error"):
        TypeAdapter(Strings).validate_json(json.dumps(fields))
    async with gateway.client() as http:
        assert "too many fields" in (await http.post("/v1/answers", json=fields)).text


@pytest.mark.slow
async def test_lost_state_is_reported_once_by_files_and_by_commands(gateway):
    async with gateway.client() as http:
        sandbox, access = await create(http)

        async def lose_state():
            await http.post("/files?path=d/a", content="unsaved", headers=access)
            gateway.node.find(gateway.node.ps()[-1].pid).kill()
            while "wetware.notice" not in (await http.get(f"/sandboxes/{sandbox}")).text:  # noqa: ASYNC110 - no event
                await asyncio.sleep(0.01)

        async def command(cwd):
            body = frame({"process": {"cmd": "python", "args": ["-c", "pass"], "cwd": cwd}})
            headers = {**access, "content-type": "application/connect+json"}
            return (await http.post("/process.Process/Start", content=body, headers=headers)).text

        await lose_state()
        assert [(await http.get("/files?path=d/a", headers=access)).status_code for _ in "12"] == [410, 200]
        await lose_state()
        assert "data_loss" in await command("missing")
        await lose_state()
        assert b"restarted" in base64.b64decode(re.search('"stderr": "(.*?)"', await command(""))[1])


@pytest.mark.slow
async def test_code_with_variables_reports_a_loss_once(gateway):
    async with gateway.client() as http:
        _, access = await create(http)
        for source, count in ("import os; os._exit(1)", 1), ("pass", 0):
            events = await execute(http, access, source, env_vars={"A": "a"})
            assert str(events).count("was restarted") == count


@pytest.mark.slow
async def test_command_reports_once_what_a_pause_has_ended(gateway):
    async with gateway.client() as http:
        sandbox, access = await create(http)
        await execute(http, access, "from threading import *; Thread(target=Event().wait).start()")
        body = frame({"process": {"cmd": "python", "args": ["-c", "pass"]}})
        headers = {**access, "content-type": "application/connect+json"}
        for count in 1, 0:
            assert (await http.post(f"/sandboxes/{sandbox}/pause")).status_code == 204
            text = (await http.post("/process.Process/Start", content=body, headers=headers)).text
            stderr = b"".join(map(base64.b64decode, re.findall('"stderr": "(.*?)"', text)))
            assert stderr.count(b"ended the thread") == count
