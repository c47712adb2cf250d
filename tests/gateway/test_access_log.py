"""The gateway's access log."""

import json
import math

import pytest
from gateways import running_gateway
from guests_fixtures import PYTHON_GUESTS
from waiting import until

pytestmark = PYTHON_GUESTS


async def lines_of(path, count):
    await until(lambda: path.exists() and path.read_text().count("\n") >= count)
    return [json.loads(each) for each in path.read_text().splitlines()]


@pytest.mark.guarantee("access-log")
async def test_access_log_has_the_account_and_no_token_or_whole_id(tmp_path):
    log = tmp_path / "access.log"
    async with running_gateway(tmp_path, access_log=log) as gateway, gateway.client() as http:
        made, token = (await http.post("/sandboxes", json={"timeout": 3000})).json(), gateway.token
        box, access = made["sandboxID"], made["envdAccessToken"]
        await http.get(f"/sandboxes/{box}?key={token}")
        await http.get(
            f"/files?path={access}", headers={"x-access-token": access, "host": f"49983-{box}.localhost"}
        )
        await http.get(f"/sandboxes/{token}")
        await http.get(f"/{box}/{token}%0A%1B", headers={"user-agent": token})
        await http.get(f"/templates{token}/{box}")
        await http.get(f"/templates/{token}/v1/ping")
        await http.get("/files", headers={"host": f"49983-{token}.localhost"})
        await http.get(f"/sandboxes/{box}", headers={"x-api-key": token[:-1]})
        lines = await lines_of(log, 9)
    assert [tuple(map(each.get, ("account", "sandbox", "route"))) for each in lines] == [
        (gateway.account, box[:8], "/sandboxes"),
        (gateway.account, box[:8], "/sandboxes/{sandbox_id}"),
        (gateway.account, box[:8], "/files"),
        (gateway.account, None, "/sandboxes/{sandbox_id}"),
        (gateway.account, None, None),
        (gateway.account, None, None),
        (gateway.account, None, "/templates/{template}/v1/ping"),
        (gateway.account, None, "/files"),
        (None, None, None),
    ]
    assert [each["status"] for each in lines[:6] + lines[8:]] == [201, 200, 404, 404, 404, 501, 401]
    assert [lines[2][name] for name in ("client", "method", "port")] == ["127.0.0.1", "GET", 49983]
    assert [each for each in (token[:8], token[4:20], access[-20:], box) if each in log.read_text()] == []
    assert log.stat().st_mode & 0o077 == 0


async def test_access_log_can_be_rotated_and_its_failure_is_reported_once(tmp_path, caplog):
    log = tmp_path / "access.log"
    async with running_gateway(tmp_path, access_log=log) as gateway, gateway.client() as http:
        log.unlink()
        log.mkdir()
        assert [(await http.get("/health")).status_code for _ in "ab"] == [200, 200]
        log.rmdir()
        await http.get("/v1/ping")
        await until(lambda: log.exists() and "/v1/ping" in log.read_text())
    assert caplog.text.count("missing from the access log") == 1


async def test_strangers_add_few_lines_and_the_rest_is_counted(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.gateway.access_log.MAX_REFUSALS", 2)
    monkeypatch.setattr("wetware.gateway.access_log.REFUSAL_PERIOD", math.inf)
    log = tmp_path / "access.log"
    async with running_gateway(tmp_path, access_log=log) as gateway, gateway.client() as http:
        for _ in range(5):
            await http.get("/v1/ping", headers={"x-api-key": "wrong"})
        await http.post("/sandboxes/pause/pause")
        lines = await lines_of(log, 3)
    assert [(each["route"], each["skipped"]) for each in lines] == [
        (None, 0),
        (None, 0),
        ("/sandboxes/{sandbox_id}/pause", 3),
    ]
