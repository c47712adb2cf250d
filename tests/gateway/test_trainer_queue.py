"""`--queue-timeout`: load and stalls never give a trainer a status that it counts as a failed test."""

import asyncio

import pytest
from gateways import running_gateway
from waiting import until

from wetware.errors import BrokenError, LimitError, NodeStoppingError, OutcomeUnknownError
from wetware.gateway import run_queue
from wetware.gateway.e2b.connect import frame
from wetware.process.reasons import Limit
from wetware.sandbox.result import Result
from wetware.spawn.options import Options
from wetware.tokens.client import TokenClient

DONE = {"stdout": "", "stderr": "", "exit_code": 0, "reason": "", "limit": "", "seconds": 0, "cpu": 0}


def fake_runs(monkeypatch, run):
    call = TokenClient.call

    async def answer(self, method, /, **arguments):
        if method not in ("run", "queued_run"):
            return await call(self, method, **arguments)
        return {**DONE, "files": {}, "repeatable": True, **(await run(arguments["stdin"]) or {})}

    monkeypatch.setattr(TokenClient, "call", answer)


def post(http, stdin=""):
    return asyncio.ensure_future(
        http.post("/run_code", json={"code": "", "language": "python", "stdin": stdin})
    )


@pytest.mark.slow
async def test_runs_wait_in_order_in_a_bounded_queue_until_their_token_is_revoked(tmp_path, monkeypatch):
    started, turns = [], asyncio.Semaphore(0)

    async def run(stdin):
        started.append(stdin)
        await turns.acquire()

    fake_runs(monkeypatch, run)
    async with (
        running_gateway(tmp_path, queue_timeout=250, max_requests=2, max_connections=8) as gateway,
        gateway.client() as http,
    ):
        admission, requests = gateway.server._guard.admission, []
        for count in 1, 2, 3:
            requests.append(post(http, str(count)))
            await until(lambda count=count: len(started) + admission.queued == count)
        assert (await post(http)).status_code == 504, "the queue is full"
        assert (await http.get("/v2/sandboxes")).status_code == 429
        turns.release()
        assert (await requests[0]).json()["status"] == "Success"
        await until(lambda: len(started) == 2)
        await gateway.admin.revoke(gateway.token_id)
        assert [(await each).status_code for each in requests[1:]] == [401, 401]
        assert (started, admission.queued, admission.active) == (["1", "2"], 0, 0)


@pytest.mark.slow
async def test_failures_of_the_node_are_repeated_or_get_504(tmp_path, monkeypatch):
    async def run(_):
        if isinstance(outcome := outcomes.pop(0), Exception):
            raise outcome
        return outcome

    fake_runs(monkeypatch, run)
    monkeypatch.setattr(run_queue, "FIRST_RETRY_SECONDS", 0)
    late = {"limit": "deadline", "exit_code": None}
    async with running_gateway(tmp_path, queue_timeout=250) as gateway, gateway.client() as http:
        outcomes = [late]
        assert (await post(http)).json()["run_result"]["status"] == "TimeLimitExceeded"
        outcomes = [LimitError("full"), {"limit": "node-memory"}, {**late, "stalled": True}, {}]
        assert ((await post(http)).json()["status"], outcomes) == ("Success", [])
        outcomes = [{"limit": "node-memory", "exit_code": None, "repeatable": False}]
        assert (await post(http)).status_code == 507
        monkeypatch.setattr(run_queue, "FIRST_RETRY_SECONDS", 300)
        outcomes = [LimitError("full"), BrokenError("lost")]
        for message in "full", "lost":
            assert (await post(http)).json() == {"code": 504, "message": message}


@pytest.mark.guarantee("http-requests")
@pytest.mark.slow
@pytest.mark.parametrize("queue_timeout", [0, 250])
async def test_stalled_run_is_repeated_only_if_it_can_have_had_no_effect(
    tmp_path, monkeypatch, queue_timeout
):
    async def run(*_, **__):
        return Result(stdout_bytes=b"", stderr_bytes=b"", reason=Limit(limits.pop(0), 1, 1))

    monkeypatch.setattr("wetware.tokens.session.run_on_clock", run)
    monkeypatch.setattr("wetware.tokens.session.resolve_spec", lambda *_: asyncio.sleep(0, Options()))
    async with running_gateway(tmp_path, queue_timeout=queue_timeout) as gateway, gateway.client() as http:
        for grants in {}, {"network": True}, {"capabilities": {"a": "a"}}, {"dirs": {"/a": "volume"}}:
            await gateway.admin.set_template("default", {"accounts": "all", **grants})
            limits = ["node-cpu", "output"]
            status = (await post(http)).status_code
            assert (limits, status) == ((["output"], 507) if grants else ([], 200)), grants


async def test_run_of_a_lost_node_is_repeated_only_if_it_can_have_had_no_effect(gateway, monkeypatch):
    async def run(_):
        if failures:
            raise failures.pop()

    fake_runs(monkeypatch, run)
    async with gateway.client() as http:
        for network, status in (False, 200), (True, 507):
            await gateway.admin.set_template("default", {"accounts": "all", "network": network})
            failures = [OutcomeUnknownError("lost")]
            assert (await post(http)).status_code == status


@pytest.mark.parametrize(("queue_timeout", "retry"), [(0, 503), (200, 504)])
async def test_run_with_effects_gets_507_even_if_no_node_is_left(tmp_path, monkeypatch, queue_timeout, retry):
    async def lost(*_, **__):
        raise OutcomeUnknownError("lost")

    async def run(how):
        if how == "refused":
            raise NodeStoppingError
        if how == "ended":
            sessions = gateway.server._guard._sessions
            sessions._end_requests(next(iter(sessions._requests)), BrokenError("the session has ended"))
            await asyncio.Future()
        outage.setattr(TokenClient, "call", lost)
        await lost()

    fake_runs(monkeypatch, run)
    async with running_gateway(tmp_path, queue_timeout=queue_timeout) as gateway, gateway.client() as http:
        for network in False, True:
            await gateway.admin.set_template("default", {"accounts": "all", "network": network})
            for how in "refused", "ended", "lost":
                with monkeypatch.context() as outage:
                    status = (await post(http, how)).status_code
                assert status == (507 if network and how != "refused" else retry), (network, how)


@pytest.mark.slow
async def test_snippet_command_and_mcp_call_that_may_have_run_get_no_status_that_is_retried(
    gateway, monkeypatch
):
    async def run(*_, **__):
        if errors:
            raise errors.pop(0)
        sessions = gateway.server._guard._sessions
        sessions._end_requests(next(iter(sessions._requests)), BrokenError("the session has ended"))
        await asyncio.Future()

    errors = [NodeStoppingError(), LimitError("full"), OutcomeUnknownError("lost")]
    monkeypatch.setattr("wetware.gateway.e2b.code._HEADERS_SECONDS", 200)
    monkeypatch.setattr("wetware.gateway.mcp_workspace.AccountWorkspace._session", run)
    for method in "run_with_env", "start_command":
        monkeypatch.setattr(f"wetware.kept.client.RelayedSandbox.{method}", run)
    async with gateway.client() as http:
        box = {"e2b-sandbox-id": (await http.post("/sandboxes", json={})).json()["sandboxID"]}
        for status in 503, 429, 507, 507:
            assert (await http.post("/execute", json={"code": ""}, headers=box)).status_code == status
        box["content-type"] = "application/connect+json"
        command = frame({"process": {"cmd": "true"}})
        assert (await http.post("/process.Process/Start", content=command, headers=box)).status_code == 507

        meta = {"protocolVersion": "2026-07-28", "clientCapabilities": {}}
        params = {"name": "run_python", "arguments": {"source": "1", "session": "a"}}
        params["_meta"] = {f"io.modelcontextprotocol/{name}": each for name, each in meta.items()}
        headers = {"accept": "application/json, text/event-stream", "mcp-protocol-version": "2026-07-28"}
        headers |= {"mcp-method": "tools/call", "mcp-name": "run_python"}
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}
        assert (await http.post("/mcp", json=call, headers=headers)).status_code == 507


async def test_run_that_keeps_starving_gets_504_and_no_verdict(gateway, monkeypatch):
    fake_runs(monkeypatch, lambda _: asyncio.sleep(0, {"limit": "deadline", "stalled": True}))
    monkeypatch.setattr(run_queue, "FIRST_RETRY_SECONDS", 0)
    async with gateway.client() as http:
        answer = await post(http)
    assert (answer.status_code, "not the code" in answer.text) == (504, True)


@pytest.mark.slow
async def test_queued_bodies_leave_room_for_large_responses(tmp_path, monkeypatch):
    started, turns = [], asyncio.Semaphore(0)

    async def run(stdin):
        started.append(stdin)
        await turns.acquire()
        return {"stdout": stdin}

    fake_runs(monkeypatch, run)
    monkeypatch.setattr("wetware.gateway.sandbox_fusion._LARGE_BYTES", 100)
    settings = {"queue_timeout": 250, "max_body": 1000, "max_upload": 1000}
    async with running_gateway(tmp_path, **settings) as gateway, gateway.client() as http:
        requests = [post(http, "a" * 900) for _ in range(6)]
        await until(lambda: len(started) + gateway.server._guard.admission.queued == 6)
        for finished in asyncio.as_completed(requests):
            turns.release()
            assert (await finished).status_code == 200


@pytest.mark.slow
async def test_client_is_not_asked_to_repeat_effects_if_their_response_does_not_fit(tmp_path, monkeypatch):
    fake_runs(
        monkeypatch, lambda stdin: asyncio.sleep(0, {"stdout": "a" * (2 << 20), "repeatable": not stdin})
    )
    settings = {"queue_timeout": 250, "max_body": 1000, "max_upload": 1000}
    async with running_gateway(tmp_path, **settings) as gateway, gateway.client() as http:
        assert [(await post(http, stdin)).status_code for stdin in ("", "effects")] == [504, 507]


async def test_run_that_gets_no_turn_in_time_gets_504(tmp_path, monkeypatch):
    fake_runs(monkeypatch, lambda _: asyncio.sleep(0))
    async with running_gateway(tmp_path, queue_timeout=0.05, rate=0.001) as gateway, gateway.client() as http:
        assert [(await post(http)).status_code for _ in range(2)] == [200, 504]
