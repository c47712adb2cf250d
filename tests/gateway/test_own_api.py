"""The routes under `/v1`."""

import asyncio

import pytest
from gateways import client_environment, routes_of

from wetware.accounts.work_session import WorkSession

ORDER = """
async def order(who):
    size = await expect("size?")
    return size, bool(await approve(who, "pay?"))
"""


@pytest.fixture
async def owner(gateway):
    return WorkSession(gateway.node.features.work.accounts, gateway.account)


async def field(http, path, name):
    """Wait until a field of an object is not empty."""
    while not (found := (await http.get(path)).json()[name]):  # noqa: ASYNC110 - as clients do
        await asyncio.sleep(0.02)
    return found


@pytest.mark.slow
async def test_repeated_requests_create_one_fork_and_one_job(gateway, owner):
    await (await owner.jobs("q")).use("[item, b'\\xff', float('nan'), '\\ud800', 10**9000]")
    async with gateway.client() as http:
        added = [(await http.post("/v1/queues/q/jobs", json={"jobs": {"a/b": 4}})).json() for _ in "12"]
        assert added == [{"added": 1}, {"added": 0}]
        value = (await field(http, "/v1/queues/q/jobs/a/b", "result"))["value"]
        assert (value[:3], [type(each) for each in value[3:]]) == ([4, "/w==", "nan"], [str, str])
        sandbox = (await http.post("/sandboxes")).json()["sandboxID"]
        await http.post("/execute", json={"code": "x = 5"}, headers={"e2b-sandbox-id": sandbox})
        path = f"/v1/sandboxes/{sandbox}/forks"
        (fork,) = {(await http.post(path, json={"key": "k"})).json()["id"] for _ in "12"} - {sandbox}
        ran = await http.post("/execute", json={"code": "x"}, headers={"e2b-sandbox-id": fork})
        assert ran.json()["text"] == "5"


@pytest.mark.slow
async def test_result_has_a_repr_only_if_json_hides_its_type(gateway, owner):
    await (await owner.jobs("q")).use("eval(item)")
    cases = {"[3, 1]": ([3, 1], ""), "(3, 1)": ([3, 1], "(3, 1)"), "int": (None, "<class 'int'>")}
    async with gateway.client() as http:
        await http.post("/v1/queues/q/jobs", json={"jobs": dict(zip("012", cases, strict=True))})
        results = [await field(http, f"/v1/queues/q/jobs/{key}", "result") for key in "012"]
        assert [(each["value"], each["value_repr"]) for each in results] == list(cases.values())


@pytest.mark.guarantee("token-work")
async def test_token_reaches_only_the_work_and_the_approvals_of_its_account(gateway, owner):
    await owner.functions.register(ORDER)
    await (await owner.jobs("q")).use("item")
    await owner.functions.start("async def f(): await approve('ada', 'for nobody here')", name="ada")
    start, jobs = {"function": "order", "arguments": [gateway.account]}, {"jobs": {"a": 1}}
    async with gateway.client() as own, gateway.client(await gateway.new_token()) as other:
        tried = []

        async def record(request):
            tried.append(request)

        other.event_hooks["request"].append(record)
        await own.post("/v1/queues/q/jobs", json=jobs)
        sandbox = (await own.post("/sandboxes")).json()["sandboxID"]
        assert [(await own.put("/v1/functions/o", json=start)).status_code for _ in "12"] == [204, 204]
        (question,) = await field(own, "/v1/functions/o", "questions")
        answer = {"address": question["address"], "answer": "L"}
        refused = [
            await other.get("/v1/queues/q/jobs/a"),
            await other.post("/v1/queues/q/jobs", json=jobs),
            await other.post(f"/v1/sandboxes/{sandbox}/forks", json={"key": "k"}),
            await other.get("/v1/functions/o"),
            await other.put("/v1/functions/p", json=start),
            await other.post("/v1/answers", json=answer),
            await own.put("/v1/functions/code", json={"function": ORDER}),
        ]
        assert [each.status_code for each in refused] == [404] * 4 + [400] * 3
        assert (await own.post("/v1/answers", json=answer)).status_code == 204

        (for_ada,) = await field(own, "/v1/functions/ada", "questions")
        assert (await own.post("/v1/answers", json={"address": for_ada["address"], "answer": True})).is_error
        (request,) = await field(own, "/v1/approvals", "requests")
        decision = {"id": request["id"], "answer": True}
        assert (await other.get("/v1/approvals")).json()["requests"] == []
        assert (await other.post("/v1/approvals", json=decision)).status_code == 404
        assert (await own.post("/v1/approvals", json={**decision, "answer": "yes"})).status_code == 400
        assert (await own.post("/v1/approvals", json=decision)).status_code == 204
        assert (await field(own, "/v1/functions/o", "result"))["value"] == ["L", True]
    for route in routes_of(gateway.server.api):
        if route.path.startswith("/v1/") and route.path != "/v1/ping":  # it reaches nothing
            assert any(
                each.method in route.methods and route.path_regex.match(each.url.path) for each in tried
            )


@pytest.mark.nightly
async def test_responses_to_generated_requests_match_the_description(gateway, owner, tmp_path):
    await (await owner.jobs("q")).use("item")
    (tmp_path / "schemathesis.toml").write_text('[parameters]\n"path.queue" = "q"\n')
    python = await asyncio.to_thread(client_environment, "schemathesis", "schemathesis==4.32.5")
    printed = await gateway.run_client(
        *(python.with_name("schemathesis"), "run", f"{gateway.url}/openapi.json"),
        *("--header", f"Authorization: Bearer {gateway.token}", "--seed=1", "--max-examples=25"),
        *("--phases=coverage,fuzzing", "--suppress-health-check=all", "--request-timeout=250"),
        # Most generated names refer to nothing, so a valid request can be refused.
        "--exclude-checks=positive_data_acceptance",
        cwd=tmp_path,
    )
    assert "Tested: 8" in printed


async def test_description_of_the_routes_answers_head(gateway):
    async with gateway.client() as http:
        answer = await http.head("/openapi.json")
    assert (answer.status_code, answer.content) == (200, b"")
