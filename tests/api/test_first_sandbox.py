"""A program's first `Sandbox` loads only what it uses: each module costs about a millisecond."""

import json
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

MAX_MODULES_OF_PROGRAM = 464
MAX_MODULES_OF_FIRST_CALL = 45
MAX_MODULES_OF_FORK_SERVER = 265
UNUSED_BY_PROGRAM = (
    *("cryptography", "importlib.metadata", "wetware.client", "wetware.cluster", "wetware.features"),
    *("wetware.host.guest_sessions", "wetware.kv", "wetware.services.blobs", "wetware.work"),
    "wetware.wasm.linking.linked_component",
)
USED_ONLY_BY_CALLS = ("wetware.capnp.rpc.vat", "wetware.schema.core_capnp")
FIRST_SANDBOX = """
import wetware
with wetware.Sandbox() as box:
    assert box.run("6 * 7").value == 42
with wetware.Sandbox(capabilities={"double": lambda number: 2 * number}) as box:
    assert box.run("21").value == 21
"""
FIRST_CALL = FIRST_SANDBOX + '    assert box.run("await double(21)").value == 42'
FORK_SERVER = """
from wetware.wasm.isolation import fork_server, recipes, worker
recipes.Engines(interpreted=False).commands()
"""
PLUG_IN_WORKER = FORK_SERVER + "from wetware.wasm.component import export_calls, import_calls"


def modules_after(source):
    command = [sys.executable, "-c", f"{source}\nimport json, sys; print(json.dumps([*sys.modules]))"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return set(json.loads(done.stdout))


def count_of_ours(modules):
    return sum(name.startswith("wetware") for name in modules)


def test_first_sandbox_imports_no_features_clients_or_linker():
    modules_after(FIRST_SANDBOX)  # fills the caches
    modules = modules_after(FIRST_SANDBOX)
    assert modules.intersection((*UNUSED_BY_PROGRAM, *USED_ONLY_BY_CALLS)) == set()
    assert count_of_ours(modules) <= MAX_MODULES_OF_PROGRAM
    added = modules_after(FIRST_CALL) - modules
    assert added.intersection(UNUSED_BY_PROGRAM) == set()
    assert count_of_ours(added) <= MAX_MODULES_OF_FIRST_CALL


def test_fork_server_and_its_workers_import_no_event_loop():
    assert count_of_ours(modules_after(FORK_SERVER)) <= MAX_MODULES_OF_FORK_SERVER
    assert modules_after(PLUG_IN_WORKER).intersection({"asyncio", "ssl"}) == set()


FORK_SERVER_STARTS = """
import os, subprocess, sys
started, start = [], subprocess.Popen.__init__
def watch(process, command, **options):
    start(process, command, **options)
    if "wetware.wasm.isolation.fork_server:main" in command:
        started.append((process, "wetware.wasm.isolation.workers" in sys.modules))
subprocess.Popen.__init__ = watch
from wetware import Sandbox, WetwareError
assert not started
"""


def test_first_sandbox_starts_one_fork_server_before_its_other_imports():
    source = """
with Sandbox(isolation="shared") as box:
    assert not started
with Sandbox() as box, Sandbox() as other:
    assert box.run("1").value == other.run("1").value == 1
assert [is_late for _, is_late in started] == [False], started
"""
    modules_after(FORK_SERVER_STARTS + source)


def test_fork_server_of_a_sandbox_that_fails_to_open_is_ended():
    source = """
try:
    Sandbox(imports=["no such name"])
except WetwareError:
    pass
assert [process.returncode for process, _ in started] == [-9], started
with Sandbox() as box:
    assert box.run("1").value == 1
"""
    modules_after(FORK_SERVER_STARTS + source)
