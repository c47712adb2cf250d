"""Preloading, module compilers and warm-ups have the isolation and the limits of their spawn."""

import uuid

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware import Limits
from wetware.host.client_session import ClientSession
from wetware.host.executor import Executor
from wetware.host.executor_capability import ExecutorFacade
from wetware.sandbox import packages
from wetware.spawn.options import Options
from wetware.wasm.loading import loader
from wetware.wasm.python.bundle import create_archive

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


def program(module, main="import sys; print('own' in sys.modules)"):
    padding = uuid.uuid4().hex * 3000  # a process compiles small modules itself
    files = {"__main__.py": main, "own.py": f"{module}\n# {padding}", ".imports": "own"}
    return create_archive({name: text.encode() for name, text in files.items()})


@pytest.fixture
def plans(monkeypatch):
    """The plans of all started processes, including the node's helpers."""
    seen, start = [], Executor.start
    monkeypatch.setattr(Executor, "start", lambda self, plan: seen.append(plan) or start(self, plan))
    return seen


def account(node, **limits):
    return ExecutorFacade(node.guests, None, client_session=ClientSession(limits=Limits(**limits)))


@pytest.mark.guarantee("loading")
@ISOLATED_TOO
async def test_loading_runs_no_code_of_the_program(node, plans):
    await node.load(program("pass"))
    await account(node).prepare(cid=node.bytecode.put(program("pass")).binary, source=None, context=None)
    assert plans == []


@pytest.mark.guarantee("loading")
@ISOLATED_TOO
@pytest.mark.slow
async def test_all_code_of_an_isolated_spawn_is_isolated_also_after_a_reload(node, plans, monkeypatch):
    monkeypatch.setattr(loader, "MAX_IDLE_PROGRAMS", 0)
    source = program("pass", "import sys\nif sys.argv[1:]: import own")
    for args in ([], ["import"]):
        assert await (await node.spawn(source, args=args, isolation="process")).wait() == 0
    assert len(plans) >= 4  # with the process that preloads, and its compiler
    assert all(plan.isolated for plan in plans)


@pytest.mark.slow
async def test_warm_up_of_packages_has_the_isolation_of_its_run(node, plans, tmp_path, monkeypatch):
    monkeypatch.setattr(packages, "PRECOMPILE_THRESHOLD_BYTES", 0)
    make_wheel(tmp_path, "plain", files={"plain.py": "pass"})
    await node.run("1", packages=["plain", tmp_path], isolation="process")
    await node.prepare(packages=["plain", tmp_path], imports=["plain"], isolation="process")
    assert len(plans) >= 3
    assert all(plan.isolated for plan in plans)


@pytest.mark.guarantee("loading")
@ISOLATED_TOO
@pytest.mark.slow
async def test_helpers_have_at_most_the_accounts_limits_which_affect_no_other_account(node, plans):
    loaded = await node.load(program("try: bytearray(70 << 20)\nexcept MemoryError: pass"))
    for _ in range(2):
        await account(node, memory=64 << 20, cpu=20, deadline=90).prepare_spawn(loaded, Options())
    limits = [plan.limits for plan in plans]
    assert [(each.memory, each.cpu, each.deadline) for each in limits] == [(64 << 20, 20, 90)] * 2
    assert loaded.pending_imports
    await account(node).prepare_spawn(loaded, Options())
    assert not loaded.pending_imports


@pytest.mark.slow
async def test_isolated_preloading_that_uses_the_allowance_fails_only_for_the_memory_limit(node, caplog):
    loaded = await node.load(program("table = bytes(2 << 20)"))
    for mebibytes in range(50, 58):
        await account(node, memory=mebibytes << 20).prepare_spawn(loaded, Options(isolation="process"))
    assert all("reached its memory limit" in each for each in caplog.messages if "cannot preload" in each)


@pytest.mark.slow
async def test_preloading_counts_against_the_total_cpu_of_the_spawning_process(node):
    parent = await node.spawn(
        create_archive({"__main__.py": b"input()"}), stdin="pipe", limits={"total_cpu": 0.5}
    )
    (budget,) = parent.entry.budgets
    endless = await node.load(program("while True: pass"))
    await ExecutorFacade(node.guests, parent).prepare_spawn(endless, Options())
    assert 0.5 <= budget.spent / 1e9 < 10
    parent.kill()
    await parent.monitor()
