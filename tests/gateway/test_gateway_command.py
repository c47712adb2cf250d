"""`ww gateway`, `ww token` and `ww template`, as processes."""

import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx2
import pytest
from gateways import gateway_process
from node_fleet import until

pytestmark = pytest.mark.slow


def ask(fleet, *words, code=0):
    done = fleet.ww(*words, "--json", code=code)
    return json.loads(done.stdout or done.stderr)


def run_code(url, token=None):
    body = {"code": "import os; print(os.environ.get('A'))", "language": "python", "run_timeout": 200}
    headers = {"x-api-key": token} if token else {}
    return httpx2.post(f"{url}/run_code", json=body, headers=headers, timeout=280, trust_env=False)


def test_gateway_without_options_prints_working_variables_and_keeps_its_tokens(fleet):
    with gateway_process(fleet.env, "--metrics", "127.0.0.1:0") as first:
        assert run_code(first.environment["SANDBOX_FUSION_ENDPOINT"]).json()["status"] == "Success"
        metrics = httpx2.get(re.search(r"metrics at (\S+)", first.log())[1], trust_env=False).text
        assert 'wetware_gateway_requests_total{outcome="ok"} 1.0' in metrics
        fleet.ww("template", "set", "default", "-", stdin=b'accounts = "all"\nenv = { A = "b" }', code=0)
        assert ask(fleet, "template", "ls")["templates"]["default"]["env"] == {"A": "b"}
    assert first.process.returncode == 0

    token = first.environment["E2B_API_KEY"]
    with gateway_process(fleet.env, "--no-token") as second:
        assert run_code(second.url, token).json()["run_result"]["stdout"] == "b\n"
        assert ask(fleet, "template", "rm", "default", "none", code=127)["missing"] == ["none"]
        [listed] = ask(fleet, "token", "ls")["tokens"]
        assert ask(fleet, "token", "revoke", "startup")["revoked"] == [listed["id"]]
        assert run_code(second.url, token).status_code == 401
        assert "Traceback" not in second.log()


def test_gateway_of_a_cluster_outlives_its_node(fleet, tmp_path):
    node = fleet.start("--data", str(tmp_path / "node"))
    token = ask(fleet, "token", "create", "backend")["token"]
    with gateway_process(fleet.env, "--cluster") as gateway:
        assert run_code(gateway.url, token).json()["status"] == "Success"
        node.kill()
        fleet.start("--data", str(tmp_path / "node"))
        [answer] = until(lambda: [each for each in [run_code(gateway.url, token)] if each.status_code != 503])
        assert answer.json()["status"] == "Success"


def test_gateway_that_is_killed_under_load_loses_nothing(fleet, tmp_path):
    """The gateways also have the options of the Kubernetes manifest, on loopback."""
    node = fleet.start("--data", str(tmp_path / "node"))
    headers = {"x-api-key": ask(fleet, "token", "create", "backend")["token"]}
    manifest = (Path(__file__).parents[2] / "deploy/kubernetes-gateway.yaml").read_text()
    local = re.sub(r"\*:\d+", "127.0.0.1:0", re.search(r"args: (.*)", manifest)[1])
    _, *words = json.loads(local.replace("wetware:7000", str(node.address).replace("127.0.0.1", "localhost")))
    busy = threading.Semaphore(0)
    with (
        gateway_process(fleet.env, *words) as doomed,
        gateway_process(fleet.env, *words) as other,
        httpx2.Client(headers=headers, timeout=280, trust_env=False) as http,
        ThreadPoolExecutor(3) as clients,
    ):

        def count_until_killed(_):
            access = {
                "x-access-token": http.post(f"{doomed.url}/sandboxes", json={"timeout": 3000}).json()[
                    "envdAccessToken"
                ]
            }

            def run(gateway, code):
                return int(
                    http.post(f"{gateway.url}/execute", json={"code": code}, headers=access).json()["text"]
                )

            try:
                confirmed = run(doomed, "n = 0; n")
            finally:
                busy.release()
            try:
                while True:
                    confirmed = run(doomed, "n += 1; n")
            except httpx2.TransportError:
                return run(other, "n") - confirmed

        unconfirmed = clients.map(count_until_killed, range(3))
        for _ in range(3):
            busy.acquire(timeout=280)
        doomed.process.kill()
        assert set(unconfirmed) <= {0, 1}
