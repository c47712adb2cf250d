"""Tiny workloads, with which the tests check that each benchmark still runs. Their figures mean nothing.

WETWARE_BENCH_TINY=1 selects them. Unlike an option, the variable also reaches a benchmark's subprocesses.
"""

import os

TINY = os.environ.get("WETWARE_BENCH_TINY") == "1"


def sized(full, tiny=1):
    """Return a workload's size: a count, a duration, or a list of cases."""
    return tiny if TINY else full
