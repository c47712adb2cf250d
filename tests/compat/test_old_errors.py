"""The `except` clauses of a client that knows no codes of errors still work."""

import json

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from versions import LOOPBACK, ROOT, NodeProcess, checkout_or_skip, environment, run_program, ww

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]


def test_refusals_keep_their_classes_between_versions(tmp_path):
    old, new = environment(checkout_or_skip(6), tmp_path), environment(ROOT, tmp_path)
    ww(old, "whoami", "--id")
    with NodeProcess(new, *LOOPBACK, "--data", tmp_path / "data") as node:
        messages = json.loads(run_program(old, "errors.py", str(node.address)))
    assert len(messages) == 4
    assert "wetware|" not in str(messages)
