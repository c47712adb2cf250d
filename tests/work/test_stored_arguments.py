"""A node treats the stored arguments of work as untrusted input."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster

from wetware.base.versions import PREVIOUS_VERSION, TooNewError
from wetware.cli.work import function
from wetware.cli.work.options import pop_work_options
from wetware.durable_actors.client import build_deployment
from wetware.errors import LocalError
from wetware.spawn.option_rows import Stored
from wetware.spawn.options import OPTIONS, Kind, parse
from wetware.work.core.functions import FunctionDefinition
from wetware.work.core.records import QueueConfig, needed_version
from wetware.work.core.replicas import Version
from wetware.work.jobs import Jobs
from wetware.work.services import Service
from wetware.work.stored_spec import NAME_OF_KEY, read_stored_spec, stored_spec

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
    "isolation_label": "a",
}
SOURCE = {"values": {"a": 1}, "files": {"a": b""}, "packages": ["a>=1"], "imports": ["json"], "typed": True}
PROCESS = {"secrets": {"KEY": "key"}}
DOCUMENTED = {
    Kind.QUEUE: COMMON | SOURCE | PROCESS | {"stdin": "inherit"},
    Kind.FUNCTION: COMMON | SOURCE,
    Kind.SERVICE: COMMON
    | PROCESS
    | {"args": ["a"], "executor": "cluster", "cap_store": True, "serve": {"address": "127.0.0.1:0"}},
}


@pytest.mark.guarantee("stored-arguments")
@pytest.mark.parametrize("kind", DOCUMENTED)
def test_node_accepts_exactly_the_documented_arguments(kind):
    read = read_stored_spec(DOCUMENTED[kind], kind).given
    assert {OPTIONS[name].stored.key or name for name in read} == DOCUMENTED[kind].keys()
    assert all(
        read[name] == DOCUMENTED[kind][name] for name in read.keys() - {"call_timeout", "limits", "serve"}
    )
    others = dict.fromkeys([*OPTIONS.keys() - read.keys(), "call_timeout", 7], "all")
    others |= DOCUMENTED[Kind.QUEUE] | DOCUMENTED[Kind.SERVICE]
    for name in others.keys() - DOCUMENTED[kind].keys():
        with pytest.raises(LocalError, match=f"cannot take `{name}`"):
            read_stored_spec({name: others[name]}, kind)


def test_address_of_a_service_is_stored_as_plain_data():
    assert (
        stored_spec(parse(Kind.SERVICE, {"serve": "127.0.0.1:0"}, "run"))["serve"]["address"] == "127.0.0.1:0"
    )


def test_service_cannot_have_a_node_wide_executor():
    with pytest.raises(LocalError, match="invalid executor"):
        read_stored_spec({"executor": "all"}, Kind.SERVICE)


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
    assert not stored_spec(parse(Kind.QUEUE, {"network": []}, "use"))["network"]
    with pytest.raises(LocalError, match="invalid network"):
        stored_spec(parse(Kind.QUEUE, {"network": ["site.test"]}, "use"))


def test_option_that_0_5_0_does_not_store_names_its_release_and_omits_empty_values():
    known = {key for documented in DOCUMENTED.values() for key in documented}
    for key in NAME_OF_KEY.keys() - known:
        stored = OPTIONS[NAME_OF_KEY[key]].stored
        assert (bool(stored.since), stored.keeps_empty) == (True, False), key


@pytest.mark.parametrize("record", [QueueConfig, FunctionDefinition, Version])
def test_record_needs_the_release_that_has_added_one_of_its_options(record, monkeypatch):
    monkeypatch.setitem(OPTIONS, "network", OPTIONS["network"]._replace(stored=Stored(since=(9, 1))))
    assert needed_version(record(spec={"typed": True}).content()) <= PREVIOUS_VERSION
    with pytest.raises(TooNewError, match=r"needs wetware 9\.1"):
        record.read(record(spec={"typed": True, "network": True}).content())


ALL_FLAGS = (
    "--network --http-secret a=key@b.test --isolation-label c --volume d --env E=f --capability g=cluster/g"
)


async def test_flags_of_a_function_keep_the_order_on_which_its_digest_depends(tmp_path):
    (tmp_path / "data").write_text("h")
    words = ["a.py", *ALL_FLAGS.split(), "--typed", "--package", "i", "--file", str(tmp_path / "data")]
    with function.register.make_context("register", words) as context:
        spec = await pop_work_options(None, dict(context.params), Kind.FUNCTION)
    assert " ".join(spec) == (
        "files packages typed capabilities env dirs network isolation isolation_label secret_headers"
    )


def test_options_are_stored_in_the_callers_order_with_the_empty_values_of_0_5_0():
    given = {"network": False, "typed": None, "call_timeout": None, "env": None, "values": {}, "dirs": {}}
    stored = stored_spec(parse(Kind.QUEUE, given, "use"))
    assert repr(stored) == "{'network': False, 'patience': inf, 'env': None, 'values': {}, 'dirs': {}}"


async def test_error_for_a_mistyped_argument_also_lists_the_methods_own_settings():
    for call, setting in (
        (Jobs(None, "q").use("1", max_atempts=2), "max_attempts"),
        (Service(None, "s").run(b"", replica=2), "replicas"),
        (build_deployment(object, turn_timout=2), "turn_timeout"),
    ):
        with pytest.raises(TypeError, match=f"its options include .*, {setting}"):
            await call
