"""A node treats the stored arguments of work as untrusted input."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster

from wetware.errors import LocalError
from wetware.work.core.records import QueueConfig
from wetware.work.functions import FunctionSpec
from wetware.work.job_types import JobSpec
from wetware.work.node.names import resolve_spec
from wetware.work.services import ServiceSpec
from wetware.work.stored_spec import read_stored_spec, stored_spec

pytestmark = PYTHON_GUESTS

COMMON = {
    "dirs": {"/a": "photos", "/b": {"blob": "cid"}},
    "network": True,
    "capabilities": {"shop": "cluster/shop"},
    "grants": {"f": {"kind": "functions"}},
    "patience": float("inf"),
    "secret_headers": {"a.test": {"x-key": "key"}},
    "limits": {"memory": 1 << 26},
    "env": {"A": "b"},
    "isolation": "process",
}
SOURCE = {"values": {"a": 1}, "files": {"a": b""}, "packages": ["a>=1"], "imports": ["json"]}
PROCESS = {"secrets": {"KEY": "key"}}
DOCUMENTED = {
    JobSpec: COMMON | SOURCE | PROCESS | {"stdin": "inherit"},
    FunctionSpec: COMMON | SOURCE,
    ServiceSpec: COMMON
    | PROCESS
    | {"args": ["a"], "executor": "cluster", "cap_store": True, "serve": {"address": "127.0.0.1:0"}},
}


@pytest.mark.guarantee("stored-arguments")
@pytest.mark.parametrize("kind", DOCUMENTED)
async def test_node_accepts_exactly_the_documented_arguments(kind):
    assert read_stored_spec(DOCUMENTED[kind], kind) == DOCUMENTED[kind]
    others = dict.fromkeys(["http", "tcp", "executor", "cap_store", "on_output", "usage", "stdout", 7], "all")
    others |= DOCUMENTED[JobSpec] | DOCUMENTED[ServiceSpec]
    for name in others.keys() - DOCUMENTED[kind].keys():
        with pytest.raises(LocalError, match=f"cannot take `{name}`"):
            await resolve_spec(None, {name: others[name]}, kind)


def test_address_of_a_service_is_stored_as_plain_data():
    assert stored_spec({"serve": "127.0.0.1:0"}, ServiceSpec, "run")["serve"]["address"] == "127.0.0.1:0"


def test_service_cannot_have_a_node_wide_executor():
    with pytest.raises(LocalError, match="invalid executor"):
        read_stored_spec({"executor": "all"}, ServiceSpec)


@pytest.mark.guarantee("stored-arguments")
@pytest.mark.parametrize("kind", DOCUMENTED)
def test_stored_argument_of_the_wrong_type_is_rejected(kind):
    for name in DOCUMENTED[kind].keys() - {"network"}:
        for value in (-1, [1], {1: 1}):
            with pytest.raises(LocalError):
                read_stored_spec(DOCUMENTED[kind] | {name: value}, kind)


async def test_queue_with_malformed_arguments_waits_with_a_reason(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        ada = await cluster.login("ada")
        await ada.node.work.put("q/use", QueueConfig("1", spec={"dirs": 5}).content())
        await (jobs := await ada.client.jobs("q")).add(["a"])
        while not (state := await jobs.state("a")).waiting:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.01)
        assert "invalid dirs" in str(state.waiting[0])


@pytest.mark.slow
async def test_stored_source_does_not_reveal_whether_the_node_has_a_file(tmp_path):
    (tmp_path / "there.py").touch()
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        ada = await cluster.login("ada")
        for name in ("there", "absent"):
            await ada.node.work.put(f"{name}/use", QueueConfig(f"{tmp_path}/{name}.py").content())
            await (jobs := await ada.client.jobs(name)).add(["a"])
            assert ["SyntaxError" in done.stderr async for done in jobs.results()] == [True]


def test_empty_value_turns_a_flag_off_but_a_list_of_hosts_does_not_grant_all():
    assert not stored_spec({"network": []}, JobSpec, "use")["network"]
    with pytest.raises(LocalError, match="invalid network"):
        stored_spec({"network": ["site.test"]}, JobSpec, "use")
