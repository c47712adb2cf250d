"""The example HTTP service."""

import asyncio
import http.client
import importlib.util
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Node

SOURCE = Path(__file__).parents[2] / "examples" / "sandbox_service" / "service.py"

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


@pytest.fixture(scope="module")
def module():
    spec = importlib.util.spec_from_file_location("sandbox_service", SOURCE)
    made = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(made)
    return made


@pytest.fixture
async def service(node, module):
    """Provide `await service(user, body)`, which returns the status and the response."""
    server = module.Server(("127.0.0.1", 0), module.Service(node), {"ada": "key 1", "bob": "key 2"})
    thread = threading.Thread(target=server.serve_forever, args=(0.01,))
    thread.start()

    def ask(key, body):
        connection = http.client.HTTPConnection("127.0.0.1", server.server_port)
        try:
            connection.request("POST", "/run", body, {"Authorization": f"Bearer {key}"})
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())
        finally:
            connection.close()

    async def asked(key, body):
        body = body if isinstance(body, bytes) else json.dumps(body)
        return await asyncio.get_running_loop().run_in_executor(clients, ask, key, body)

    asked.server = server
    with ThreadPoolExecutor(8) as clients:  # the node uses the loop's default executor
        yield asked
    await asyncio.to_thread(server.shutdown)
    await asyncio.to_thread(server.server_close)
    thread.join()


@pytest.mark.slow
async def test_concurrent_users_get_their_own_results(service):
    answers = await asyncio.gather(
        *(service(f"key {i % 2 + 1}", {"source": "print(input())", "stdin": str(i)}) for i in range(8))
    )
    assert [(status, answer.get("stdout")) for status, answer in answers] == [
        (200, f"{i}\n") for i in range(8)
    ]


async def test_failing_snippet_returns_200_with_its_exit_code(service):
    status, answer = await service("key 1", {"source": "1/0"})
    assert (status, answer["exit_code"], answer["reason"]) == (200, 1, {"kind": "exited", "code": 1})
    assert "ZeroDivisionError" in answer["stderr"]


async def test_request_with_a_wrong_api_key_gets_401_and_one_with_an_invalid_body_gets_400(service):
    assert (await service("wrong", {"source": "1"}))[0] == 401
    for body in (b"{", b"[]", {"source": 1}, {"source": "1", "stdin": 1}):
        assert (await service("key 1", body))[0] == 400
    assert (await service("key 1", {"source": "1"}))[0] == 200


async def test_service_returns_429_if_a_user_is_over_quota_and_503_if_the_queue_is_full(
    service, module, monkeypatch
):
    service.server.service.used["ada"] = int(module.CPU * 1e6)
    status, answer = await service("key 1", {"source": "1"})
    assert status == 429
    assert "come again in a minute" in answer["error"]
    assert (await service("key 2", {"source": "1"}))[0] == 200
    monkeypatch.setattr(module, "EACH", 0)
    assert (await service("key 2", {"source": "1"}))[0] == 429
    monkeypatch.setattr(module, "EACH", 1)
    monkeypatch.setattr(module, "QUEUE", -module.SLOTS)
    assert (await service("key 2", {"source": "1"}))[0] == 503


@pytest.mark.slow
async def test_sessions_survive_a_restart_of_the_service(module, tmp_path):
    asked = {"source": "n = globals().get('n', 0) + 1; print(n)", "session": "a"}
    for number in range(1, 3):
        async with Node(blob_dir=tmp_path) as node:
            service = module.Service(node)
            for _ in range(2):
                answer = await service.run("ada", asked)
            assert answer["stdout"] == f"{2 * number}\n"
            assert (await service.run("bob", asked))["stdout"] == f"{number}\n"
            await service.close()
