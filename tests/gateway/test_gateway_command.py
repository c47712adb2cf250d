"""`ww gateway`, `ww token` and `ww template`, as processes."""

import asyncio
import json
import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import httpx2
import pytest
from gateways import gateway_process
from s3_servers import fake_s3
from store_voters import wait_for_three_voters
from waiting import block_until

pytestmark = pytest.mark.slow


def ask(fleet, *words, code=0):
    done = fleet.ww(*words, "--json", code=code)
    return json.loads(done.stdout or done.stderr)


def run_code(url, token=None):
    body = {"code": "import os; print(os.environ.get('A'))", "language": "python", "run_timeout": 200}
    headers = {"x-api-key": token} if token else {}
    return httpx2.post(f"{url}/run_code", json=body, headers=headers, timeout=280, trust_env=False)


def metrics_of(gateway):
    return httpx2.get(re.search(r"metrics at (\S+)", gateway.log())[1], timeout=280, trust_env=False).text


def test_gateway_without_options_prints_working_variables_and_replaces_its_token(fleet):
    with gateway_process(fleet.env, "--metrics", "127.0.0.1:0", "--installable", "a") as first:
        assert run_code(first.environment["SANDBOX_FUSION_ENDPOINT"]).json()["status"] == "Success"
        metrics = metrics_of(first)
        assert 'wetware_gateway_requests_total{outcome="ok"} 1.0' in metrics
        assert "wetware_blob_space_used_bytes" in metrics
        stored = fleet.ww(
            "template", "set", "default", "-", stdin=b'accounts = "all"\nenv = { A = "b" }', code=0
        )
        assert "pip can no longer install" in str(stored.stderr)
        assert ask(fleet, "template", "ls")["templates"]["default"]["env"] == {"A": "b"}
    assert first.process.returncode == 0

    token = first.environment["E2B_API_KEY"]
    (policy := fleet.folder / "policy.toml").write_text('[login]\npolicy = "allow"\ngrant = "all"')
    with gateway_process(fleet.env, "--no-token", "--policy", policy) as second:
        assert run_code(second.url, token).json()["run_result"]["stdout"] == "b\n"
        assert ask(fleet, "template", "rm", "default", "none", code=127)["missing"] == ["none"]
        policy.write_text('[login]\npolicy = "deny"')
        block_until(lambda: "reloaded the policy" in second.log())
        assert run_code(second.url, token).is_client_error

    with gateway_process(fleet.env) as third:
        assert run_code(third.url, token).status_code == 401
        [listed] = ask(fleet, "token", "ls")["tokens"]
        assert f"--account {listed['account']}" in str(fleet.ww("token", "create", "startup", code=0).stderr)
        assert listed["id"] in ask(fleet, "token", "revoke", "startup")["revoked"]
        assert run_code(third.url, third.environment["E2B_API_KEY"]).status_code == 401
        assert "Traceback" not in third.log()


@pytest.mark.parametrize("command", ["token create a", "template ls", "sandbox ls", "sandbox create"])
def test_command_without_a_running_gateway_says_to_start_one(fleet, command):
    usual = fleet.ww(*command.split(), "--ns", "ww")
    assert b"start one with `ww start`" in usual.stderr
    assert b"start `ww gateway`" in fleet.ww(*command.split(), code=usual.returncode).stderr


def test_operator_sets_a_secret_for_a_token_and_all_processes_log_its_account(
    fleet, tmp_path, real_processes
):
    with gateway_process(fleet.env, "--processes", 2, "--access-log", log := tmp_path / "log") as gateway:
        made = ask(fleet, "token", "create", "team")
        account = "--account", made["account"]
        template = b'accounts = "all"\nsecrets = { A = "mail" }'
        fleet.ww("template", "set", "default", "-", stdin=template, code=0)
        fleet.ww("secret", "set", "mail", *account, stdin=b"hush\n", code=0)
        assert ask(fleet, "secret", "ls", *account)["secrets"] == ["mail"]
        block_until(lambda: "hush" in run_code(gateway.url, made["token"]).text)
        assert "hush" not in run_code(gateway.url, gateway.environment["E2B_API_KEY"]).text
        assert ask(fleet, "secret", "rm", "mail", "none", *account, code=127)["removed"] == ["mail"]
        assert ask(fleet, "secret", "ls", *account)["secrets"] == []
        with ThreadPoolExecutor(4) as pool:  # each request has a new connection, and so the next process
            options = {
                "headers": {"x-api-key": made["token"]},
                "timeout": 280,
                "trust_env": False,
                "verify": False,
            }
            list(pool.map(lambda _: httpx2.get(f"{gateway.url}/v1/ping", **options), range(40)))
    lines = [json.loads(each) for each in log.read_text().splitlines()]
    assert [each["account"] for each in lines if each["route"] == "/v1/ping"] == [made["account"]] * 40
    refused = fleet.ww("gateway", "--access-log", tmp_path / "a/b", "--listen", "127.0.0.1:0", code=1)
    assert b"change --access-log" in refused.stderr


def test_embedded_node_allows_a_template_256_descriptors(fleet, tmp_path):
    (volume := tmp_path / "volume").mkdir()  # files in memory do not count as descriptors
    source = "print(len([open(f'/data/{number}', 'w') for number in range(200)]))"
    template = b'accounts = "all"\ndirs = { "/data" = "data" }\nlimits = { descriptors = 256 }'
    with gateway_process(fleet.env, "--volume", f"data={volume}") as gateway:
        fleet.ww("template", "set", "default", "-", stdin=template, code=0)
        url = f"{gateway.environment['SANDBOX_FUSION_ENDPOINT']}/run_code"
        answer = httpx2.post(url, json={"code": source, "language": "python"}, timeout=280, trust_env=False)
        assert answer.json()["run_result"]["stdout"] == "200\n", answer.text


def test_gateway_names_a_policy_that_locks_its_operator_out_and_a_node_that_it_will_not_use(fleet):
    (policy := fleet.folder / "policy.toml").write_text('[login]\npolicy = "allow"\ngrant = "tenant"')
    with gateway_process(fleet.env, "--no-token", "--policy", policy) as gateway:
        entry = re.search(r"does not let your own account manage .* add `(.*)` with `(.*)`", gateway.log())
        policy.write_text("\n".join([policy.read_text(), *entry.groups()]))
        block_until(lambda: "reloaded the policy" in gateway.log())
        assert ask(fleet, "token", "ls")["tokens"] == []

        assert "another node has joined" not in gateway.log()
        fleet.start("--ns", "gateway")
        block_until(lambda: "another node has joined" in gateway.log())


def test_installable_applies_only_to_the_built_in_templates_of_the_embedded_node(fleet):
    with gateway_process(fleet.env, "--installable", "*", "--public-ports"):
        fleet.ww("template", "set", "stored", "-", stdin=b'accounts = "all"', code=0)
        assert ask(fleet, "template", "ls")["templates"] == {
            "default": {"accounts": "all", "installable": ["*"], "public_ports": True},
            "stored": {"accounts": "all"},
        }
    assert b"for the embedded node" in fleet.ww("gateway", "--installable", "*", "--cluster", code=2).stderr
    assert b"for the embedded node" in fleet.ww("gateway", "--public-ports", "--cluster", code=2).stderr
    refused = fleet.ww("gateway", "--installable", "./a.whl", "--listen", "127.0.0.1:0", code=1)
    assert b"invalid requirement" in refused.stderr


@pytest.mark.nightly
def test_gateway_of_a_cluster_outlives_its_node(fleet, tmp_path):
    node = fleet.start("--data", str(tmp_path / "node"))
    token = ask(fleet, "token", "create", "backend")["token"]
    with gateway_process(fleet.env, "--cluster") as gateway:
        assert run_code(gateway.url, token).json()["status"] == "Success"
        node.kill()
        block_until(
            lambda: httpx2.get(f"{gateway.url}/health", timeout=280, trust_env=False).status_code == 503
        )
        fleet.start("--data", str(tmp_path / "node"))
        [answer] = block_until(
            lambda: [each for each in [run_code(gateway.url, token)] if each.status_code != 503]
        )
        assert answer.json()["status"] == "Success"


def test_gateway_that_is_killed_under_load_loses_nothing(fleet, tmp_path):
    node = fleet.start("--data", str(tmp_path / "node"))
    headers = {"x-api-key": ask(fleet, "token", "create", "backend")["token"]}
    words = "--peer", node.address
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


@pytest.mark.nightly
def test_clients_learn_of_a_revocation_on_another_node_and_of_a_lost_node(fleet):
    places = [str(fleet.folder / f"node{number}") for number in range(3)]
    nodes = [fleet.start("--data", place, "--blobs", f"{place}-blobs") for place in places]
    fleet.meet(nodes)
    token = ask(fleet, "token", "create", "backend")["token"]
    wait_for_three_voters(fleet, nodes[0])
    with (
        gateway_process(fleet.env, "--peer", nodes[0].address) as gateway,
        httpx2.Client(
            base_url=gateway.url, headers={"x-api-key": token}, timeout=280, trust_env=False
        ) as http,
    ):

        def send(method, path, **options):
            while (answer := http.request(method, path, **options)).status_code == 503:
                time.sleep(0.2)
            return answer

        made = send("POST", "/sandboxes", json={"timeout": 3000}).json()
        access = {"x-access-token": made["envdAccessToken"]}
        send("POST", "/files?path=a", content="saved", headers=access).raise_for_status()
        send("POST", f"/sandboxes/{made['sandboxID']}/pause").raise_for_status()
        send("POST", "/files?path=a", content="unsaved", headers=access).raise_for_status()

        def error_after(event):
            body = {"code": "import time; print(flush=True); time.sleep(250)"}
            with http.stream("POST", "/execute", json=body, headers=access) as response:
                events = (each for each in map(json.loads, response.iter_lines()) if len(each) > 1)
                assert next(events)["type"] == "stdout"
                event()
                return next(events)

        assert error_after(nodes[0].kill)["name"] == "SandboxError"
        told, read = [send("GET", "/files?path=a", headers=access) for _ in range(2)]
        assert (told.status_code, read.text) == (410, "saved"), told.text

        other = fleet.start()  # the gateway has chosen its node before this one existed
        fleet.meet([other, *nodes[1:]])
        error = error_after(lambda: ask(fleet, "token", "revoke", "backend", "--peer", other.address))
        assert "revoked" in error["value"]
        assert send("GET", "/v2/sandboxes").status_code == 401


async def test_gateway_exports_the_metrics_of_its_bucket(fleet, monkeypatch):
    def scrape(environment):
        with gateway_process(
            environment, "--blob-store", "s3://blobs/ww", "--metrics", "127.0.0.1:0"
        ) as each:
            return metrics_of(each)

    async with fake_s3(monkeypatch):
        variables = {name: value for name, value in os.environ.items() if name.startswith("AWS_")}
        assert "wetware_bucket_available 1.0" in await asyncio.to_thread(scrape, {**fleet.env, **variables})
