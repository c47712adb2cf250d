"""Every limit reaches the executor on every path, or is refused by name. The cells come from `LIMITS`."""

import pytest
from spawn_paths import PATHS, spawn_paths, toml

from wetware import Limits, WetwareError
from wetware.base.limit_table import DEFAULTS, LIMITS
from wetware.sandbox.session.launcher import Launcher
from wetware.sandbox.step_meter import StepMeter
from wetware.tokens import session as token_session

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("real_timers")]

SAMPLES = {"size": (96 << 20, 128 << 20, 512 << 20), "duration": (200, 250, 280), "count": (30, 40, 50)}
LOWER, CEILING, HIGHER = ({name: SAMPLES[LIMITS[name].unit][at] for name in LIMITS} for at in range(3))
"""`CEILING` is set in the policy, for a guest's parent, and in saved sessions."""
WITHOUT_CEILING = ("local", "run", "keep")
RESUMED = ("start", "keep", "remote_start", "remote_keep")
STORED = ("job", "service", "function", "template", "application_file")
WITH_FLAGS = ("command_line", "application_file")
RUNS = ("run", "pool", "job", "application_file")
"""The paths whose default deadline is 30 seconds more than the CPU limit."""


@pytest.fixture
async def enforced(path, tmp_path, monkeypatch):
    """Provide a function that asks for limits on the path, and returns those that are in force."""
    sessions, start_process = [], Launcher.launch

    async def launch(self, origin):
        running, start = await start_process(self, origin)
        sessions.append(running.steps.meter)
        return running, start

    def limits_from(self, start, choose=Launcher._limits_from):
        # With limits of 0, the launch fails, and the latest meter would be that of an earlier session.
        limits = choose(self, start)
        sessions.append(StepMeter(None, Limits(), max_output=limits.output))
        return limits

    monkeypatch.setattr(Launcher, "_limits_from", limits_from)
    monkeypatch.setattr(Launcher, "launch", launch)
    monkeypatch.setattr("wetware.sandbox.run._with_extra_output_for_reply", lambda limits: limits)
    timeouts, run_on_clock = [], token_session.run_on_clock
    monkeypatch.setattr(
        token_session, "run_on_clock", lambda *given: timeouts.append(given[3]) or run_on_clock(*given)
    )

    async def ask(asked):
        options = {"limits": asked}
        if path in WITH_FLAGS:
            options = {
                LIMITS[name].flag[2:].replace("-", "_"): value
                for name, value in asked.items()
                if value is not None
            }
        limits = Limits.of((await world.plan(path, **options))["limits"])
        found = {name: getattr(limits, name) for name in LIMITS}
        if path in (*RESUMED, "function"):  # a session enforces this one itself
            found["output"] = min(sessions[-1].max_output, limits.output or HIGHER["output"])
        if path == "template":  # a clock enforces its own time, and the executor only the policy's cap
            assert found["deadline"] <= CEILING["deadline"]
            found["deadline"] = timeouts[-1]
        return found

    async with spawn_paths(tmp_path, f"limits = {toml(CEILING)}", limits=CEILING) as world:
        yield ask


def limits_if_absent(path):
    if path in RESUMED:
        return CEILING
    if path == "guest":
        # The child counts against its parent's totals, and a session's process has no output limit.
        return CEILING | {name: None for name in LIMITS if name.startswith("total_") or name == "output"}
    found = dict(DEFAULTS) if path in WITHOUT_CEILING else CEILING | {"files": None}
    if path in (*RUNS, "function"):
        found["output"] = 8 << 20
    if path == "template":
        found |= {"output": 32 << 20, "files": 64 << 20}
    return found | {"deadline": 30} if path in RUNS else found


async def check_cells(enforced, path, names):
    """Give these limits together, in each way. The others must not change."""
    absent = limits_if_absent(path)

    async def check(values, expected=None):
        asked = {name: values[name] for name in names}
        wanted = absent | {name: (expected or values)[name] for name in names}
        if path in RUNS and asked.get("deadline") is None:
            wanted["deadline"] += asked.get("cpu") or 0
        assert await enforced(asked) == wanted, asked

    async def check_refused(values):
        with pytest.raises(WetwareError, match="|".join(name.replace("_", "[-_]") for name in names)):
            await enforced({name: values[name] for name in names})

    await check(LOWER)
    needed = ["memory"] if path in RESUMED else []
    if path in STORED:
        needed = ["memory", "total_memory", "total_processes"]
        for name in set(needed) & set(names):
            await check_refused(LOWER | {name: 0})
    await check(dict.fromkeys(LIMITS, 0) | {name: LOWER[name] for name in needed})
    spelt_out = {} if path == "template" else {"files": None}  # which means 16 MiB
    if path == "keep":
        spelt_out = DEFAULTS | {"output": 8 << 20}
    elif path == "remote_keep":
        spelt_out["output"] = 8 << 20
    await check(DEFAULTS, absent if path == "guest" else absent | spelt_out)
    if path in WITHOUT_CEILING:
        await check(HIGHER)
    elif path == "guest":
        await check(HIGHER, {name: absent[name] or HIGHER[name] for name in LIMITS})
    elif (path, *names) in (
        ("remote_keep", "output"),
        ("template", "deadline"),
    ):  # see `docs/reference/limits.md`
        await check(HIGHER, CEILING)
    else:
        await check_refused(HIGHER)
    for wrong in ("many", -1):
        await check_refused(dict.fromkeys(LIMITS, wrong))


@pytest.mark.parametrize(
    "path",
    [pytest.param(each, marks=() if each in ("remote", "guest") else pytest.mark.slow) for each in PATHS],
)
async def test_all_limits_together(enforced, path):
    absent = limits_if_absent(path)
    assert await enforced({}) == (await enforced(DEFAULTS) if path.endswith("keep") else absent)
    assert await enforced({"children": 0}) == absent | {"children": 0}
    await check_cells(enforced, path, list(LIMITS))


@pytest.mark.nightly
@pytest.mark.parametrize("path", PATHS)
async def test_each_limit_alone(enforced, path):
    for name in LIMITS:
        await check_cells(enforced, path, [name])


async def test_limits_of_zero_take_effect(tmp_path):
    spin, spawn = "while True: pass", "import subprocess; subprocess.run(['python', '-c', ''])"
    sources = {"deadline": spin, "cpu": spin, "total_cpu": spin, "output": "print(1)"}
    denied = {
        "children": spawn,
        "subprocesses": spawn,
        "files": "with open('a', 'w') as file: file.write('a')",
    }
    async with spawn_paths(tmp_path) as world:
        for isolation in ("shared", "process"):
            for name, source in (sources | denied).items():
                result = await world.remote.run(source, limits={name: 0}, isolation=isolation)
                if name in denied:
                    assert "Errno" in result.stderr, name
                else:
                    assert result.reason.which == name.replace("_", "-")


async def test_remote_session_keeps_its_output_limit(tmp_path):
    async with spawn_paths(tmp_path, limits={"output": 10}) as world:
        await world.plan("remote_keep", limits={"cpu": 60})
        async with world.remote.interpreter(keep=world.name) as python:
            assert (await python.run("print('x' * 20)")).reason.which == "output"
