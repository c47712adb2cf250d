"""Health checks, server errors, drain times and rollbacks of services."""

import asyncio
import time
import urllib.error
import urllib.request

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from memory_cluster import SLEEP
from waiting import until

from wetware import Cluster, Node
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError, RemoteError
from wetware.serving.core.server_errors import ServerErrors
from wetware.serving.probe import probe
from wetware.work.core.health import CheckHistory, HealthCheck, Readiness
from wetware.work.core.replicas import Health, Replica, Service, obsolete_versions, records_after_exit
from wetware.work.monitor.index import WorkIndex
from wetware.work.monitor.problems import find_problems
from wetware.work.monitor.reports import _service_row
from wetware.work.services import CopyState, ServiceState, _last_output_suffix

APP = """
import asyncio, os, sys, time
mode = sys.argv[1]
if mode in ("picky", "slow"):
    time.sleep(1.5 if mode == "picky" else 3600)
async def app(scope, receive, send):
    global mode
    if scope["type"] == "http":
        if mode == "broken" or scope["path"] == "/error":
            raise KeyError("database")
        if mode == "picky" and (b"host", b"shop.test") not in scope["headers"]:
            raise KeyError("host")
        if mode == "dies":
            asyncio.get_running_loop().call_later(0.1, os._exit, 3)
        if mode == "hang":
            await asyncio.sleep(3600)
        mode = scope["query_string"].decode() or mode
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"ok"})
"""
SERVED = {"serve": "127.0.0.1:0"}
CHECKED = {**SERVED, "health_path": "/health", "health_interval": "100ms", "health_timeout": 60}


@pytest.fixture
async def cluster(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.work.node.replica_runner.READY_AFTER_SECONDS", 0.01)
    monkeypatch.setattr("wetware.work.node.replica_runner.BALANCING_DELAY_SECONDS", 0.01)
    monkeypatch.setattr("wetware.work.node.replica_health.WRITE_INTERVAL_SECONDS", 0.01)
    where = {"ns": "health", "runtime": RuntimeDirectory(tmp_path / "run"), "serve": ["127.0.0.1:*"]}
    async with Node(data=tmp_path / "data") as node, Cluster(node, **where) as cluster:
        yield cluster


@pytest.fixture
async def web(cluster):
    return await cluster.node.service("web")


@pytest.fixture
def app(tmp_path):
    (tmp_path / "app.py").write_text(APP)
    return tmp_path / "app.py"


async def get(url):
    try:
        response = await asyncio.to_thread(urllib.request.urlopen, url)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status


async def test_invalid_health_options_are_refused(web):
    for name, values in {
        "health_path": ["health", "/a b", "/\r\nx: y", "/\n", 5, None],
        "health_interval": [0, float("nan"), "soon", True],
        "unhealthy_after": [0, 1.5],
        "drain": [-1, float("inf")],
        "serve": [None],
        "start_timeout": [0, "soon"],
        "ready_after": [-1, float("nan")],
        "health_host": ["", "a\r\nx: y", 5],
    }.items():
        for value in values:
            with pytest.raises(LocalError, match=name):
                await web.run(SLEEP, **{**CHECKED, name: value})


@pytest.mark.parametrize(
    ("results", "passed", "failed"),
    [
        ("+-+", False, False),
        ("-----++", True, False),
        ("++--+--", True, False),
        ("++---", True, True),
        ("-" * 21, False, True),
        ("+-" * 11, False, True),
    ],
)
def test_thresholds_count_consecutive_checks(results, passed, failed):
    history = CheckHistory(HealthCheck.parse({"health_path": "/", "healthy_after": 2}))
    for age, result in enumerate(results):
        history.add(passed=result == "+", age=age)
    assert (history.has_passed, history.has_failed) == (passed, failed)


@pytest.mark.parametrize(
    ("statuses", "replicas", "is_problem"),
    [
        ([200] * 500 + [500] * 19, 1, False),
        ([200] * 500 + [500] * 20, 1, True),
        ([200] * 500 + [500] * 10, 2, True),
        ([200, 200, 503] * 10, 1, True),
        (([200] * 9 + [500]) * 50, 1, False),
        ([404] * 50, 1, False),
        ([500] * 50 + [200] * 19, 1, True),
        ([500] * 50 + [200] * 20 + [500], 1, False),
    ],
)
def test_a_streak_or_a_high_share_of_server_errors_is_a_problem(statuses, replicas, is_problem):
    errors = ServerErrors(lambda: replicas, lambda: None)
    for status in statuses:
        errors.add(status)
    assert bool(errors.problem) == is_problem


def test_problem_is_reported_only_for_the_current_run_and_is_bounded():
    index = WorkIndex()
    for key, record in {
        "service": Service(),
        "copy/0": Replica(holder=1, fence=7, ready=True),
        "worker_health/0/6": Health("earlier"),
    }.items():
        index.apply(f"work/ada/web/{key}", record.content(), 1, time.time())
    assert find_problems(index, None, 0) == []
    index.apply("work/ada/web/worker_health/0/7", Health("\x1b" + "x" * 9999).content(), 2, 0)
    (problem,) = find_problems(index, None, 0)
    (row,) = (_service_row(index, group, 0) for group in index.groups(None))
    assert (row["failing"], row["detail"][:12]) == (True, "replica 0: x")
    assert (problem.kind, problem.detail.isprintable(), len(problem.detail) < 400) == (
        "unhealthy",
        True,
        True,
    )


def test_rollback_names_the_exception_and_not_the_lines_after_it():
    said = (
        'Traceback:\n  File "a.py", line 1, in f\n    import nope\nModuleNotFoundError: nope\nhint: add it\n'
    )
    _, service = records_after_exit(Service(version=2, before=1), Replica(version=2), "exited", said, 0, 0)
    assert service.trouble == "version 2 was rolled back: exited (ModuleNotFoundError: nope)"


def test_repeated_traceback_is_reported_once():
    traceback = 'Traceback (most recent call last):\n  File "a.py", line 1\nKeyError: 1\n'
    replica = CopyState(0, "waiting", 1, "", "", 0, 1, "exited", f"starting\n{traceback * 9}")
    state = ServiceState("web", 1, 1, "", (), (replica,))
    assert _last_output_suffix(state) == f"\nstarting\n{traceback}".rstrip()


def test_failed_and_superseded_updates_do_not_become_the_previous_version():
    assert obsolete_versions(Service(version=2, latest=3), [1, 2, 3]) == [3]
    assert obsolete_versions(Service(version=4, before=2), [1, 2, 3, 4]) == [1, 3]


async def test_readiness_option_that_would_have_no_effect_is_refused(web):
    for options in ({"start_timeout": 90}, {**SERVED, "health_host": "shop.test"}):
        with pytest.raises(LocalError, match="needs"):
            await web.run(SLEEP, **options)


def test_time_to_start_follows_the_health_check_unless_it_is_set():
    check = HealthCheck.parse({"health_path": "/", "unhealthy_after": 60})
    assert [Readiness().seconds_to_start(each) for each in (None, check)] == [60, 300]
    assert Readiness(start_timeout=90).seconds_to_start(check) == 90


async def test_exit_before_ready_after_rolls_an_update_back(cluster, web):
    await web.run(SLEEP)
    await web.ready()
    await web.update(SLEEP, args=["new"], ready_after="1h")
    await until(web.state, lambda _: any(each.args for each in cluster.node.ps()))
    await asyncio.sleep(0.2)  # far beyond the fixture's default
    cluster.node.find(cluster.node.ps()[0].pid).kill()
    await until(web.state, lambda state: state.trouble or state.replicas[0].ends)
    assert (await web.state()).version == 1


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_start_timeout_and_health_host_replace_the_defaults(web, app, monkeypatch):
    for module in ("work.core.health", "serving.site"):
        monkeypatch.setattr(f"wetware.{module}.START_TIMEOUT_SECONDS", 0.1)
    await web.run(app, args=["picky"], start_timeout="10m", health_host="shop.test", **CHECKED)
    assert await get((await web.ready()).replicas[0].address) == 500
    await web.update(app, args=["slow"], start_timeout=0.2, **SERVED)
    with pytest.raises(RemoteError, match=r"not ready after 0\.2 s"):
        await web.ready()


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_first_version_of_a_web_application_must_also_survive_ready_after(web, app):
    await web.run(app, args=["dies"], ready_after="1h", unhealthy_after=1000, **CHECKED)
    state = await until(
        web.state, lambda state: state.replicas[0].ends or "3 times" in state.replicas[0].health
    )
    assert "its application has ended" in state.replicas[0].why


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_paused_replica_is_reported_but_not_replaced(cluster, web, app):
    await web.run(app, args=["good"], **{**CHECKED, "health_timeout": 0.2}, unhealthy_after=1000)
    address = (await web.ready()).replicas[0].address
    (leader,) = [each for info in cluster.node.ps() if (each := cluster.node.find(info.pid)).site]
    leader.pause()
    await until(web.state, lambda state: "it is paused" in state.replicas[0].health)
    leader.resume()
    assert await get(address) == 200


@pytest.mark.slow
@pytest.mark.parametrize("before", [None, 1])
async def test_large_program_can_get_the_maximum_number_of_replicas(web, monkeypatch, before):
    monkeypatch.setattr("wetware.work.services.MAX_INLINE_PROGRAM_BYTES", 0)
    monkeypatch.setattr("wetware.work.node.rollout.PLACEMENT_TIMEOUT_SECONDS", 3600)
    if before:
        await web.run(SLEEP, replicas=before, where=["a=b"])
    await web.run(SLEEP, replicas=100, where=["a=c"])
    assert len((await web.state()).replicas) == 100
    if before:
        await web.rollback()
        assert len((await web.state()).replicas) == before


async def test_replica_that_never_uses_its_executor_becomes_ready(web):
    await web.run(SLEEP, executor=True, start_timeout=0.1)
    assert str(await web.ready()) == "ready"


@pytest.mark.slow
async def test_rollback_returns_to_the_previous_version_or_says_that_there_is_none(cluster, web):
    async def running():
        await web.ready()
        return [process.args[0] for process in cluster.node.ps()]

    await web.run(SLEEP, args=["a"])
    with pytest.raises(LocalError, match="no previous version"):
        await web.rollback()
    for word in "bc":
        await web.update(SLEEP, args=[word])
        assert await running() == [word]
    await web.rollback()
    assert await running() == ["b"]
    await web.update(SLEEP, where=["never=yes"])
    await web.rollback()
    assert await running() == ["b"]
    await web.rollback()
    assert await running() == ["c"]


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_failing_check_rolls_an_update_back_and_restarts_a_replica(web, app, monkeypatch):
    monkeypatch.setattr("wetware.work.core.health.MIN_START_PERIOD_SECONDS", 0)
    await web.run(app, args=["good"], max_surge=1, **CHECKED)
    (first,) = (await web.ready()).replicas
    await web.update(app, args=["broken"], **CHECKED)
    with pytest.raises(
        RemoteError, match=r"rolled back: .*GET /health returned 500 \(KeyError: 'database'\)"
    ):
        await web.ready()
    assert (await web.ready()).replicas == (first,)
    await get(f"{first.address}/?broken")
    state = await until(web.state, lambda state: state.settled and state.replicas[0].fence > first.fence)
    assert "returned 500" in state.replicas[0].why
    assert await get(state.replicas[0].address) == 200
    await web.update(app, args=["hang"], **{**CHECKED, "health_timeout": 0.1})
    with pytest.raises(RemoteError, match="timed out after"):
        await web.ready()
    assert not [key for key in await web._records() if "health" in key]


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_server_errors_are_reported_until_the_service_recovers(cluster, web, app):
    await web.run(app, args=["good"], **SERVED)
    (replica,) = (await web.ready()).replicas
    address, site = replica.address, cluster.node.find(int(replica.process.partition("@")[0])).site
    for _ in range(20):
        assert await probe(site, "/error", 60) == "GET /error returned 500"
    assert not site.errors.problem, "health checks must not be counted"
    for path, expected in (("/error", "5xx"), ("/", "ready")):
        for _ in range(20):
            await get(address + path)
        await until(web.state, lambda state, expected=expected: expected in str(state))


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("cause", ["update", "surge", "scale", "shutdown"])
async def test_replica_keeps_serving_during_the_drain_time(cluster, web, app, cause):
    await web.run(app, args=["good"], drain="1h", **SERVED)
    (old,) = (await web.ready()).replicas
    async with asyncio.TaskGroup() as tasks:
        if cause == "scale":
            await web.scale(0)
        elif cause == "shutdown":
            tasks.create_task(cluster.drain(3600))
        else:
            await web.update(app, args=["good"], max_surge=int(cause == "surge"), **SERVED)
        await until(web.state, lambda state: old.address not in [each.address for each in state.replicas])
        await asyncio.sleep(0.2)
        assert await get(old.address) == 200
        cluster.node.find(int(old.process.partition("@")[0])).kill()  # an exit ends the drain time
    if cause == "update":
        assert (await web.ready()).version == 2


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_rollback_does_not_take_out_a_replica_while_another_drains(cluster, web, app):
    async def draining(number):
        state = await until(web.state, lambda state: state.replicas[number].state == "stopping")
        return cluster.node.find(int(state.replicas[number].process.partition("@")[0]))

    await web.run(app, args=["good"], replicas=2, drain="1h", **SERVED)
    await web.ready()
    await web.update(app, args=["good"], drain="1h", **SERVED)
    (await draining(0)).kill()  # an exit ends the drain time
    second = await draining(1)
    await web.rollback()
    await asyncio.sleep(1)
    assert (await web.state()).ready == 1
    second.kill()
    (await draining(0)).kill()
    assert (await web.ready()).version == 1
