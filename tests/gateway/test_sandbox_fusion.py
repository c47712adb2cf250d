"""SandboxFusion's `/run_code`."""

import asyncio
import base64

import pytest
from gateways import client_environment, running_gateway
from pydantic import ValidationError
from waiting import until

from wetware.cluster.core.policy import Grant, Policy
from wetware.gateway.sandbox_fusion import RunCodeRequest
from wetware.wasm.isolation.code import WorkerCodeCache
from wetware.wasm.isolation.guest import IsolatedGuest

SLEEP = "import time; print('begun', flush=True); time.sleep(1000)"


async def run_code(http, code, path="/run_code", **fields):
    return await http.post(path, json={"code": code, "language": "python", "run_timeout": 200, **fields})


def test_validation_stops_at_the_first_invalid_item_of_each_field():
    """A body can hold a million invalid items, and an error for each would block the event loop."""
    with pytest.raises(ValidationError) as refusal:
        RunCodeRequest("", "python", files={"a": 1, "b": 2}, fetch_files=[1, 2])
    assert refusal.value.error_count() == 2


async def test_run_gets_input_and_returns_output_and_the_requested_files(gateway):
    code = "print(__name__, input()); open('out', 'w').write(open('a/in').read() * 2); open('other', 'w')"
    code += "; 'a last value beyond the limit for results' * 200_000"
    files = {"./a/in": base64.b64encode(b"xy").decode(), "nothing": None}
    async with gateway.client() as http:
        answer = (await run_code(http, code, stdin="é\n", files=files, fetch_files=["./out", "no"])).json()
    assert (answer["status"], answer["files"]) == ("Success", {"./out": base64.b64encode(b"xyxy").decode()})
    expected = {"status": "Finished", "return_code": 0, "stdout": "__main__ é\n", "stderr": ""}
    assert answer["run_result"].items() >= expected.items()


async def test_ping_is_answered_below_every_endpoint(gateway):
    async with gateway.client() as http:
        for endpoint in "", "/templates/isolated":
            assert (await http.get(f"{endpoint}/v1/ping")).json() == "pong"


@pytest.mark.slow
async def test_failures_of_the_code_are_results(gateway):
    small = {"accounts": "all", "isolation": "shared", "step_limits": {"output": 100}}
    await gateway.admin.set_template("small", small)
    async with gateway.client() as http:
        for code, fields, status, number in [
            ("1 / 0", {}, "Finished", 1),
            ("exit(3)", {}, "Finished", 3),
            (SLEEP, {"run_timeout": 0.05}, "TimeLimitExceeded", None),
            ("print('x' * 1000)", {"path": "/templates/small/run_code"}, "Finished", -9),
            (__file__, {}, "Finished", 1),  # a refusal would reveal that the host has this file
        ]:
            answer = (await run_code(http, code, **fields)).json()
            run = answer["run_result"]
            assert (answer["status"], run["status"], run["return_code"]) == ("Failed", status, number), answer


async def test_invalid_requests_are_refused_with_the_reason(gateway):
    async with gateway.client() as http:
        for fields, status, reason in [
            ({"language": "cpp"}, 501, "not supported"),
            ({"run_timeout": 0}, 400, "run_timeout"),
            ({"files": {"a": "%"}}, 400, "base64"),
            ({"fetch_files": ["a", "./a"]}, 400, "two ways"),
            ({"path": "/templates/none/run_code"}, 404, "no template 'none'"),
            ({"path": "/run_jupyter"}, 404, "not supported"),
        ]:
            answer = await run_code(http, "1", **fields)
            assert (answer.status_code, reason in answer.text) == (status, True), answer.text


async def test_client_that_disconnects_cancels_its_run(gateway):
    before = gateway.node.info().processes
    async with gateway.client() as http:
        request = asyncio.create_task(run_code(http, SLEEP))
        await until(lambda: gateway.node.info().processes > before)
        request.cancel()
        await asyncio.wait([request])
    await until(lambda: gateway.node.info().processes == before)
    assert gateway.server.metrics()[0].value["cancelled"] == 1


async def test_revoking_a_token_ends_its_run(gateway):
    before = gateway.node.info().processes
    async with gateway.client() as http:
        request = asyncio.create_task(run_code(http, SLEEP))
        await until(lambda: gateway.node.info().processes > before)
        await gateway.admin.revoke(gateway.token_id)
        assert (await request).status_code == 401
    await until(lambda: gateway.node.info().processes == before)


CLIENT = """
import asyncio, os
from sandbox_fusion import RunCodeRequest, run_code, run_code_async, run_concurrent

def request(code, run_timeout=200, **fields):
    return RunCodeRequest(code=code, language="python", run_timeout=run_timeout, **fields)

print(run_code(request("print(input() * 2)", stdin="ab")).run_result.stdout.strip())
print(asyncio.run(run_code_async(request("1 / 0"))).run_result.stderr.splitlines()[-1])
print(run_code(request("import time; time.sleep(99)", 0.1)).run_result.status.value)
isolated = os.environ["SANDBOX_FUSION_ENDPOINT"] + "/templates/isolated"
runs = run_concurrent(run_code, args=[[request(f"print({n})"), isolated] for n in range(4)], concurrency=4)
print(*(run.run_result.stdout.strip() for run in runs))
"""


@pytest.mark.slow
async def test_official_client_needs_only_its_environment_variable(gateway):
    python = await asyncio.to_thread(client_environment, "sandbox-fusion", "sandbox-fusion==0.3.7")
    lines = (await gateway.run_client(python, "-c", CLIENT)).splitlines()
    assert lines == ["abab", "ZeroDivisionError: division by zero", "TimeLimitExceeded", "0 1 2 3"]


@pytest.mark.slow
async def test_only_requests_with_the_same_token_template_and_label_share_a_worker(gateway, monkeypatch):
    used, run = [], IsolatedGuest.run_in_worker
    monkeypatch.setattr(
        IsolatedGuest, "run_in_worker", lambda *given: (used.append(given[1].pid), run(*given))
    )
    monkeypatch.setattr(
        WorkerCodeCache, "_compile_in_background", lambda *_: None
    )  # it would change the code
    for name in "ab":
        await gateway.admin.set_template(name, {"accounts": "all", "isolation": "account"})
    other = await gateway.new_token()
    requests = [(None, "a", ""), (None, "a", "alice"), (None, "a", "bob"), (None, "b", ""), (other, "a", "")]
    workers = []
    for token, template, label in [*requests, (None, "isolated", "alice")] * 2:
        async with gateway.client(token) as http:
            http.headers["Wetware-Isolation-Label"] = label
            answer = await run_code(http, "print(1)", f"/templates/{template}/run_code")
        assert answer.json()["run_result"]["stdout"] == "1\n"
        workers.append(used[-1])
    assert workers[:5] == workers[6:11]
    assert len(set(workers)) == 7


@pytest.mark.guarantee("reused-workers")
@pytest.mark.slow
async def test_sandbox_shares_no_worker_even_if_the_policy_asks_for_reuse(tmp_path, monkeypatch):
    keys, run = [], IsolatedGuest.run_in_worker
    monkeypatch.setattr(
        IsolatedGuest, "run_in_worker", lambda *given: (keys.append(given[0].reuse_key), run(*given))
    )
    policy = Policy("allow", Grant(everything=True, isolation="account"))
    async with running_gateway(tmp_path, policy=policy) as gateway, gateway.client() as http:
        await gateway.admin.set_template("reused", {"accounts": "all", "isolation": "account"})
        for template in "default", "reused":
            created = await http.post("/sandboxes", json={"templateID": template})
            headers = {"e2b-sandbox-id": created.json()["sandboxID"]}
            assert (await http.post("/execute", json={"code": "1"}, headers=headers)).is_success
    assert keys == [None, None]
