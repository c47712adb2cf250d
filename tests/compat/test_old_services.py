"""Services that use no new option work with a client of format 5."""

import contextlib
import json
import urllib.error
import urllib.request

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from versions import LOOPBACK, ROOT, NodeProcess, checkout_or_skip, client_of, environment, ww

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


def listed(env):
    services = json.loads(ww(env, "service", "ls", "--json"))["services"]
    return [(each["name"], each["version"], each["ready"]) for each in services]


@NEEDS_PYTHON_GUESTS
async def test_old_client_lists_a_service_with_server_errors_and_a_previous_version(tmp_path):
    old, new = environment(checkout_or_skip(5), tmp_path), environment(ROOT, tmp_path)
    (app := tmp_path / "app.py").write_text("async def app(scope, receive, send):\n    1 / 0\n")
    with NodeProcess(new, *LOOPBACK, "--data", tmp_path / "data", "--serve", "127.0.0.1:*") as node:
        for command in ("run", "update"):
            ww(new, "service", command, "web", "--serve", "127.0.0.1:0", app)
        address = ww(new, "service", "rollback", "web").strip()
        for _ in range(20):
            with pytest.raises(urllib.error.HTTPError) as caught:
                urllib.request.urlopen(address)  # noqa: ASYNC210 - the node is another process
            caught.value.close()
        async with (
            client_of(node, tmp_path) as client,
            contextlib.aclosing((await client.service("web")).states()) as states,
        ):
            while "5xx" not in str(await anext(states)):
                pass
        assert listed(old) == [("web", 3, 1)]
