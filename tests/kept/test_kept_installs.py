"""Accounts take turns at downloading packages for their kept sandboxes."""

import asyncio
import threading

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT
from tiny_wheels import make_wheel
from waiting import until

from wetware.sandbox import installer
from wetware.wasm.python.wheels import read_wheel

pytestmark = PYTHON_GUESTS


@pytest.mark.slow
async def test_slow_downloads_of_one_account_do_not_delay_another(tmp_path, monkeypatch):
    asked, done, start = [], threading.Event(), installer._download_in_turn

    def fetch(requirements, **_):
        if "slow" in requirements:
            done.wait()
        name = requirements[0]
        return [read_wheel(make_wheel(tmp_path / "index", name, files={f"{name}.py": ""}))]

    monkeypatch.setattr(installer, "fetch_index_wheels", fetch)
    monkeypatch.setattr(installer, "_download_in_turn", lambda *each: asked.append(each) or start(*each))
    async with kept_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        cluster.templates[""] = {"installable": ["slow", "fast"]}
        *adas, bobs = [
            await new_sandbox(await sandboxes_of(cluster, name), "1") for name in ("ada", "ada", "bob")
        ]
        slow = asyncio.gather(*(box.run("%pip install slow\nimport slow", timeout=600) for box in adas))
        try:
            await until(lambda: len(asked) == 2)
            assert (await bobs.run("%pip install fast\nimport fast", timeout=600)).ok
        finally:
            done.set()
        assert all(result.ok for result in await slow)
