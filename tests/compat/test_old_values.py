"""Unusual values that format 6 accepted and handled correctly stay valid."""

import pytest

from wetware.errors import LocalError
from wetware.kept.records import SandboxOptions
from wetware.work.job_types import JobSpec
from wetware.work.stored_spec import stored_spec


def test_empty_value_turns_a_flag_off_but_a_list_of_hosts_does_not_grant_all():
    assert not stored_spec({"network": []}, JobSpec, "use")["network"]
    with pytest.raises(LocalError, match="invalid network"):
        stored_spec({"network": ["site.test"]}, JobSpec, "use")


def test_true_as_a_duration_is_valid_only_in_a_stored_sandbox():
    options = SandboxOptions.decode(b'{"idle":true}')
    options._check_values()
    with pytest.raises(LocalError, match="invalid idle"):
        options.checked()
