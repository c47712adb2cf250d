"""A node sizes itself by its container's CPU quota."""

import os

import pytest

from wetware.base.system import cpus
from wetware.base.system.control_groups import cpu_quotas


@pytest.mark.parametrize(
    ("own", "files", "expected"),
    [
        ("0::/", {"cpu.max": "150000 100000"}, [1.5]),
        ("0::/", {"cpu.max": "max 100000"}, []),
        ("0::/a/b", {"a/cpu.max": "50000 100000", "a/b/cpu.max": "max 100000", "c/cpu.max": "1 9"}, [0.5]),
        ("3:cpu,cpuacct:/a", {"cpu/a/cpu.cfs_quota_us": "200000", "cpu/a/cpu.cfs_period_us": "100000"}, [2]),
        ("3:cpu,cpuacct:/a", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, []),
        ("nonsense", {"cpu.max": "100000 0"}, []),
    ],
)
def test_quota_is_read_from_the_group_and_its_ancestors(tmp_path, own, files, expected):
    for name, text in {**files, "own": own}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + "\n")
    assert cpu_quotas(tmp_path, tmp_path / "own") == expected


@pytest.mark.parametrize(("quota", "expected"), [(0.1, 1), (1.5, 2), (100, 64), (float("inf"), 64)])
def test_usable_cpus_are_the_lower_of_quota_and_affinity(monkeypatch, quota, expected):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(64)))
    monkeypatch.setattr(cpus, "_quota", lambda: quota)
    assert cpus.usable_cpus() == expected
