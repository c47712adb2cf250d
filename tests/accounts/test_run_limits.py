"""The defaults of `run` yield to an account's limits, and the caller's own limits do not."""

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster

from wetware.errors import LimitError

LIMITED = f'{TENANT}\nlimits = {{ output = "64KiB", deadline = "25s" }}'
NOTHING = b'(module (func (export "_start")))'


@pytest.mark.parametrize(
    "source",
    [NOTHING, pytest.param("1", marks=[pytest.mark.slow, NEEDS_PYTHON_GUESTS])],
    ids=["module", "snippet"],
)
async def test_run_is_refused_only_for_limits_that_the_caller_set(tmp_path, source):
    async with tenant_cluster(tmp_path, ada=LIMITED) as cluster:
        node = (await cluster.login("ada")).node
        assert (await node.run(source)).ok
        assert (await node.run(source, limits={"output": 1000})).ok
        for name, value in (("output", 100_000), ("deadline", 26)):
            with pytest.raises(LimitError, match=f"the {name} limit"):
                await node.run(source, limits={name: value})
