"""The applications of the guide on embedding, under their real servers."""

import http.client
import json
import os
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from importlib.util import find_spec
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

WEB = Path(__file__).parents[2] / "examples" / "web"

# Each application gets one more method, which returns once eight requests are waiting in it.
WITH_BARRIER = {
    "django": """
import threading
from django_shop import Orders, application as app
barrier = threading.Barrier(8)
def meet(self): return barrier.wait(60)
Orders.meet = meet
""",
    "fastapi": """
import asyncio
from fastapi_shop import Orders, app
barrier = asyncio.Barrier(8)
async def meet(self): return await barrier.wait()
Orders.meet = meet
""",
}


@pytest.fixture(scope="module", params=WITH_BARRIER)
def post(request, tmp_path_factory):
    if not all(map(find_spec, ("django", "gunicorn", "sqlalchemy", "aiosqlite"))):
        pytest.skip("needs the extra dev-agents")
    folder = tmp_path_factory.mktemp(request.param)
    (folder / "served.py").write_text(WITH_BARRIER[request.param])
    path = os.pathsep.join(filter(None, [str(WEB), os.environ.get("PYTHONPATH")]))
    place = {"cwd": folder, "env": os.environ | {"PYTHONPATH": path}}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address, fd = listener.getsockname(), listener.fileno()
        if request.param == "django":
            subprocess.run([sys.executable, WEB / "django_shop.py"], check=True, **place)
            command = ["gunicorn", "--threads=8", "--no-control-socket", f"--bind=fd://{fd}"]
        else:
            command = ["uvicorn", f"--fd={fd}"]
        server = subprocess.Popen([sys.executable, "-m", *command, "served:app"], pass_fds=[fd], **place)

    def send(customer, script):
        connection = http.client.HTTPConnection(*address, timeout=300)
        try:
            connection.request("POST", f"/{customer}/script", script)
            response = connection.getresponse()
            body = response.read()
        finally:
            connection.close()
        assert response.status in (200, 422), body
        return json.loads(body)

    with server:
        yield send
        server.terminate()


def products(post, customer):
    return post(customer, "for order in await orders.all(): print(order['product'])")["output"].split()


def test_script_reads_its_own_writes_which_are_then_committed(post):
    reply = post("ada", "await orders.add('tea', 2); print(await orders.all())")
    assert reply == {"output": "[{'product': 'tea', 'count': 2}]\n"}
    assert (products(post, "ada"), products(post, "eve")) == (["tea"], [])


def test_writes_of_a_failed_script_are_rolled_back(post):
    reply = post("bob", "await orders.add('tea', 1); assert await orders.all(); await orders.add('jam', 0)")
    assert "count must be from 1 to 100, not 0" in reply["error"]
    assert products(post, "bob") == []


def test_script_may_make_several_calls_at_once(post):
    script = "import asyncio; await asyncio.gather(*(orders.add(name, 1) for name in 'abcde'))"
    assert post("cleo", script) == {"output": ""}
    assert products(post, "cleo") == list("abcde")


def test_functions_of_eight_requests_wait_together_and_keep_their_own_transactions(post):
    def order(n):
        return post(f"user{n}", f"await orders.meet(); await orders.add('item{n}', 1); 1 / {n % 2}")

    with ThreadPoolExecutor(8) as threads:
        replies = list(threads.map(order, range(8)))
    assert replies[1::2] == [{"output": ""}] * 4
    assert all("ZeroDivisionError" in reply["error"] for reply in replies[::2])
    for n in range(8):
        assert products(post, f"user{n}") == ([f"item{n}"] if n % 2 else [])


@pytest.mark.parametrize("ending", ["1 / 0", "os._exit(1)", "pass"])
def test_response_matches_the_database_if_a_script_ends_amid_its_calls(post, ending):
    customer = f"dan{len(ending)}"
    script = f"""import asyncio, os
calls = [asyncio.create_task(orders.add('tea', 1)) for _ in range(50)]
await calls[1]
{ending}"""
    reply = post(customer, script)
    assert bool(products(post, customer)) == ("output" in reply)
    assert post(customer, "await orders.add('jam', 1)") == {"output": ""}
