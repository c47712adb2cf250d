"""Options of queues and functions that would make their source code fail."""

import time

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster

from wetware.errors import LocalError
from wetware.work.functions import Functions
from wetware.work.jobs import Jobs

SOURCE = "def greet(): print('hello')"


@pytest.mark.parametrize("option", ["packages", "imports"])
async def test_invalid_name_is_refused_before_anything_is_stored(option):
    for call in (Jobs(None, "queue").use, Functions(None).start, Functions(None).register):
        with pytest.raises(LocalError, match="'one, two'"):
            await call(SOURCE, **{option: ["one, two"]})


async def test_unix_time_as_a_delay_is_refused():
    with pytest.raises(LocalError, match="that is a Unix time"):
        await Jobs(None, "queue").add(["a"], delay=time.time() + 60)


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_function_that_exceeds_its_output_has_no_value(tmp_path, caplog):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        functions = (await cluster.login("ada")).client.functions
        done = await functions.wait(await functions.start(SOURCE, limits={"output": 0}))
    assert (done.reason.which, done.value) == ("output", None)
    assert "too old" not in caplog.text
