"""A node in a cpuset is sized for that, and not for the machine."""

import os
import threading

import wetware


async def test_node_has_a_runner_for_each_cpu_that_it_may_use(monkeypatch):
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.setattr("wetware.base.system.cpus._quota", lambda: 64)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {3, 4, 5})
    before = set(threading.enumerate())
    async with wetware.Node(features=False):
        assert sum(each.name.startswith("ww-runner-") for each in set(threading.enumerate()) - before) == 3
