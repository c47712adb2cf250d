"""The back ends for deepagents and Inspect.

The frameworks' own suites run in a child process. Collecting them here would slow down every test run.
"""

import asyncio
import os
import re
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware.wasm.python.command_files import shell_commands

pytestmark = [
    *PYTHON_GUESTS,
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore"),
    pytest.mark.skipif(not shell_commands(), reason="needs `make.py data shell`"),
    pytest.mark.skipif(
        not all(map(find_spec, ("deepagents", "langchain_tests", "inspect_ai"))),
        reason="needs the frameworks that `make.py integration` installs",
    ),
    OTHER_MODE_NIGHTLY,
]

FAIL_WITH_NATIVE_BASH = {
    "test_glob",
    "test_glob_basic_pattern",
    "test_glob_hidden_files_explicitly",
    "test_glob_with_character_class",
    "test_glob_with_directories",
    "test_glob_with_question_mark",
    "test_write_existing_file_fails",
}
"""In these, the suite and deepagents disagree."""
NEED_USER_ACCOUNTS = {"test_read_file_as_user", "test_write_file_as_user", "test_exec_as_user"}


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.nightly)])
@pytest.mark.parametrize(
    ("suite", "may_fail", "min_passed"),
    [("langchain", FAIL_WITH_NATIVE_BASH, 79), ("inspect", NEED_USER_ACCOUNTS, 47)],
    ids=["langchain", "inspect"],
)
@pytest.mark.upstream
def test_back_end_passes_the_suite_of_its_framework(suite, may_fail, min_passed, isolation):
    words = [
        sys.executable,
        "-m",
        "pytest",
        "--noconftest",
        "-rfEp",
        "--tb=short",
        "-Wignore",
        "-omarkers=benchmark\nvcr\nslow",  # of LangChain's plugins, which are disabled
        "-pno:cacheprovider",
    ]
    report = subprocess.run(
        [*words, Path(__file__).with_name(f"{suite}_suite.py")],
        env={**os.environ, "WW_TEST_ISOLATION": isolation},
        stdout=subprocess.PIPE,
        text=True,
        check=False,
    ).stdout
    assert {*re.findall(r"^(?:FAILED|ERROR) \S*::(\w+)", report, re.MULTILINE)} <= may_fail, report[-20_000:]
    assert report.count("\nPASSED ") >= min_passed, report[-20_000:]


def test_model_cannot_extend_the_deadline_of_a_deepagents_command():
    from wetware.agents.deepagents import WetwareSandbox

    with WetwareSandbox(step_limits={"deadline": 0.05}) as backend:
        answer = backend.execute("sleep 1000", timeout=2000)
    assert (answer.exit_code, "deadline" in answer.output) == (124, True)


async def test_inspect_command_that_times_out_keeps_its_output(monkeypatch):
    from wetware.agents.inspect_ai import WetwareSandboxEnvironment

    sandbox = (await WetwareSandboxEnvironment.sample_init("task", None, {}))["default"]
    limit = asyncio.Timeout(None)  # it expires when the command has printed

    def timeout(_meter, seconds, _on_expiry):
        return limit if seconds == 7 else asyncio.timeout(None)

    monkeypatch.setattr("wetware.sandbox.step_meter.StepMeter.time_limit", timeout)
    running = asyncio.create_task(
        sandbox.exec(["bash", "-c", "echo partial; touch /f; sleep 1000"], timeout=7)
    )
    try:
        await sandbox.exec(["bash", "-c", "until [ -e /f ]; do sleep 0.05; done"])
        sandbox._loop.call_soon_threadsafe(limit.reschedule, 0)
        with pytest.raises(TimeoutError) as raised:
            await running
    finally:
        await sandbox.close()
    assert raised.value.truncated_output == "partial\n"


def test_inspect_task_uses_its_files_setup_and_tools(tmp_path, monkeypatch):
    for name in ("XDG_DATA_HOME", "XDG_RUNTIME_DIR"):
        monkeypatch.setenv(name, str(tmp_path))
    import inspect_ai
    from inspect_ai.dataset import Sample
    from inspect_ai.solver import solver
    from inspect_ai.tool import bash, python

    from wetware.agents.inspect_ai import WetwareConfig

    answers = []

    @solver
    def use_tools():
        async def solve(state, _generate):
            answers.extend([await bash()("cat a b"), await python()("print(open('b').read())")])
            return state

        return solve

    sample = Sample("question", files={"a": "one two"}, setup="#!/bin/bash\nrev a > b")
    task = inspect_ai.Task(
        [sample], solver=use_tools(), sandbox=("wetware", WetwareConfig(limits={"cpu": "1m"}))
    )
    [log] = inspect_ai.eval(task, model=None, log_dir=str(tmp_path), display="none", ctl_server=False)
    assert [each.strip() for each in answers] == ["one twoowt eno", "owt eno"], log.error


@pytest.mark.parametrize("is_async", [False, True])
def test_deepagents_file_tool_reports_a_lost_session(is_async):
    from wetware.agents.deepagents import WetwareSandbox

    with WetwareSandbox() as backend:
        for name, *arguments in (
            ("write", "/f", "a"),
            ("edit", "/f", "a", "b"),
            ("read", "/f"),
            ("ls", "/"),
            ("grep", "b", "/f"),
            ("glob", "f", "/tmp"),
            ("delete", "/f"),
        ):
            backend.session._session.report_loss("it was idle")
            result = getattr(backend, "a" * is_async + name)(*arguments)
            result = asyncio.run(result) if is_async else result
            assert result.error.endswith("it was idle. The operation itself succeeded.")
        assert ["it was idle" in backend.execute("true").output for _ in "12"] == [True, False]
