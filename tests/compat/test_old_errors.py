"""The same `except` clauses work if only the client, or only the node, knows the codes of errors."""

import json

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from versions import LOOPBACK, ROOT, NodeProcess, checkout_or_skip, environment, run_program, ww

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]


@pytest.mark.parametrize("older", ["node", "client"])
def test_refusals_keep_their_classes_between_versions(older, tmp_path):
    old, new = environment(checkout_or_skip(6), tmp_path), environment(ROOT, tmp_path)
    server, client = (old, new) if older == "node" else (new, old)
    ww(old, "whoami", "--id")
    with NodeProcess(server, *LOOPBACK, "--data", tmp_path / "data") as node:
        messages = json.loads(run_program(client, "errors.py", str(node.address)))
    assert len(messages) == 4
    assert "wetware|" not in str(messages)
