"""Tools for testing guests, durable functions and applications on a cluster (`docs/guides/testing.md`).

For the fixtures, write `pytest_plugins = ["wetware.testing"]`. Everything else works without pytest.

The marker PYTEST_DONT_REWRITE lets a test file import this package before it names the plugin.

`fixtures.py` has the fixtures, `fakes.py` capabilities that record their calls, and `cluster.py` a cluster of
processes. `functions.py` runs a durable function without waiting for its timers.
"""

from wetware.testing.cluster import LocalCluster, NodeProcess
from wetware.testing.fakes import Call, Fake
from wetware.testing.functions import NO_ANSWER, FunctionRun, run_function

__all__ = ["NO_ANSWER", "Call", "Fake", "FunctionRun", "LocalCluster", "NodeProcess", "run_function"]

pytest_plugins = ["wetware.testing.fixtures"]
