"""A client of this release controls the guests of a node of an earlier one, and the reverse."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import (
    LOOPBACK,
    PREVIOUS_RELEASE,
    RELEASES,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    environment,
    run_program,
    ww,
)

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.parametrize("version", RELEASES)
@pytest.mark.parametrize("old", ["node", "client"])
def test_modes_actions_and_variables_work_between_releases(old, version, tmp_path):
    envs = dict.fromkeys(("node", "client"), environment(ROOT, tmp_path))
    envs[old] = environment(checkout_or_skip(version), tmp_path)
    with NodeProcess(envs["node"], "--data", tmp_path / "node", *LOOPBACK):
        if (
            old == "node" and version < PREVIOUS_RELEASE
        ):  # or it would compile its interpreter for workers too
            (template := tmp_path / "template.toml").write_text('accounts = "all"\nisolation = "shared"\n')
            ww(envs["node"], "template", "set", "default", template)
        run_program(envs["client"], "control_guests.py")
