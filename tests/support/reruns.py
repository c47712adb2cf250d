"""A pytest plugin that confirms failures, by running them again after all other tests.

1. A failed case runs alone in a new process; after a leak, its whole file does. If it passes twice in three
   tries, it is flaky, and does not fail the run. A skip is not a pass.
2. Nothing runs again after more than `MAX_FAILURES` failures, or after a final one (`failure_kinds.py`).
3. A flaky case is never hidden: its first traceback is in the run's last lines, and in `build/flaky/`.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from failure_kinds import FailureKind, kind_of_failure

MAX_FAILURES = 5
MAX_TRIES = 3
PASSES_NEEDED = 2
REPORT_FOLDER = "build/flaky"


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("suites").addoption
    add("--no-rerun", action="store_true", help="fail on any failure, instead of confirming it first")
    add("--rerun-folder", type=Path, help=argparse.SUPPRESS)


# Runs first, so that a rerun changes its options before other plugins read them.
@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    option = config.option
    if option.rerun_folder:
        config.pluginmanager.register(Rerun(config, option.rerun_folder))
    elif not hasattr(config, "workerinput"):
        config.pluginmanager.register(Confirmation(config))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(
    item: pytest.Function, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:  # pytest-xdist sends a report's attributes to the main process
        kind = kind_of_failure(item, call.when, call.excinfo.value) if call.excinfo else FailureKind.ORDINARY
        report.failure_kind = kind.value
        report.test_file = str(item.path)
    return report


def _kind(report: pytest.TestReport) -> FailureKind:
    """Return the kind of a failed report. Only those that stand in for a crashed worker have none."""
    return FailureKind(getattr(report, "failure_kind", FailureKind.CRASH))


def _name(node_id: str) -> str:
    """Return a case's ID without its path, which depends on the arguments outside the project."""
    return node_id.partition("::")[2]


class Rerun:
    """Runs the cases that `request.json` lists, and writes their outcome to `result.json`."""

    def __init__(self, config: pytest.Config, folder: Path) -> None:
        request = json.loads((folder / "request.json").read_text())
        self._folder = folder
        self._names = set(request["names"])
        self._passed: list[str] = []
        self._is_final = False
        config.args = [request["file"]]
        # The first run's files must not be replaced, and its end must not skip this run.
        config.option.xmlpath = None
        config.option.basetemp = None
        config.option.stop_at = None

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if _name(item.nodeid) in self._names]

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self._is_final |= _kind(report).is_final
        elif report.passed and report.when == "call":
            self._passed.append(_name(report.nodeid))

    def pytest_sessionfinish(self) -> None:
        result = {"passed": self._passed, "is_final": self._is_final}
        (self._folder / "result.json").write_text(json.dumps(result))


@dataclass
class Failure:
    """A failed case: its reports from the first run, and the outcomes of its further tries."""

    node_id: str
    reports: list[pytest.TestReport] = field(default_factory=list)
    tries: list[str] = field(default_factory=list)

    @property
    def is_leak(self) -> bool:
        return any(_kind(report) is FailureKind.LEAK for report in self.reports)

    @property
    def is_flaky(self) -> bool:
        return self.tries.count("passed") >= PASSES_NEEDED

    @property
    def needs_a_try(self) -> bool:
        can_pass = self.tries.count("passed") + MAX_TRIES - len(self.tries) >= PASSES_NEEDED
        return can_pass and not self.is_flaky and "failed for good" not in self.tries

    @property
    def verdict(self) -> str:
        word = "FLAKY" if self.is_flaky else "CONFIRMED"
        subject = "its file" if self.is_leak else "alone"
        return f"{word} {self.node_id} ({subject}: {', '.join(self.tries)})"


class Confirmation:
    """Collects the failures in the main process, tries them again, and reports the verdicts."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._environment = os.environ.copy()  # a test may change it
        self._failures: dict[str, Failure] = {}
        self._executed: list[str] = []
        self._obstacles: list[str] = []
        self._last_lines: list[str] = []

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            self._obstacles.append(f"{FailureKind.COLLECTION} ({report.nodeid})")

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, error: object) -> None:
        if error:  # between two tests, a crash leaves no report
            self._obstacles.append(FailureKind.CRASH)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call" and not report.skipped:
            self._executed.append(report.nodeid)
        if report.failed:
            self._failures.setdefault(report.nodeid, Failure(report.nodeid)).reports.append(report)
            if _kind(report).is_final:
                self._obstacles.append(f"{_kind(report)} ({report.nodeid})")

    # Runs last, when the workers and the fixtures have ended.
    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        option = self._config.option
        if self._obstacles and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        if session.exitstatus != pytest.ExitCode.TESTS_FAILED or option.no_rerun or option.usepdb:
            return
        failures = list(self._failures.values())
        if len(failures) > MAX_FAILURES:
            self._obstacles.append(f"more than {MAX_FAILURES} cases have failed")
        if session.shouldfail or session.shouldstop:
            self._obstacles.append("the run has stopped early")
        # A plugin, such as the one for coverage, can fail a run without a failed test.
        if not self._obstacles and session.testsfailed > sum(len(each.reports) for each in failures):
            self._obstacles.append("something other than a test has failed")
        if self._obstacles or not failures:
            self._last_lines = [f"no reruns, because {each}" for each in dict.fromkeys(self._obstacles)]
            return
        for failure in failures:
            while failure.needs_a_try:
                failure.tries.append(self._try_again(failure))
        self._report_flaky([failure for failure in failures if failure.is_flaky])
        self._last_lines += [failure.verdict for failure in failures]
        if all(failure.is_flaky for failure in failures):
            session.exitstatus = pytest.ExitCode.OK

    def pytest_unconfigure(self) -> None:
        for line in self._last_lines:
            self._terminal.write_line(line)

    @property
    def _terminal(self) -> pytest.TerminalReporter:
        return self._config.pluginmanager.get_plugin("terminalreporter")

    def _try_again(self, failure: Failure) -> str:
        """Run a case or its file with the options of this run, and return the outcome."""
        self._terminal.write_line(f"\nrunning again: {failure.node_id}")
        self._terminal.flush()
        file = failure.node_id.partition("::")[0]
        cases = [failure.node_id]
        if failure.is_leak:
            executed = [each for each in self._executed if each.startswith(f"{file}::")]
            # A file's last case gets its leaks even if that case is skipped.
            is_own = any(report.when != "teardown" for report in failure.reports)
            cases = executed + cases if is_own or not executed else executed
        request = {"file": failure.reports[0].test_file, "names": [*map(_name, cases)]}
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "request.json").write_text(json.dumps(request))
            done = self._run_pytest(f"--rerun-folder={folder}")
            path = Path(folder, "result.json")
            result = json.loads(path.read_text()) if path.exists() else None
        if result is None or result["is_final"] or done.returncode < 0:
            for line in done.stdout.splitlines():  # the first traceback may show another problem
                self._terminal.write_line(f"  | {line}")
            return "failed for good"
        if done.returncode:
            return "failed"
        return "passed" if set(result["passed"]) == set(request["names"]) else "skipped"

    def _run_pytest(self, *options: str) -> subprocess.CompletedProcess[str]:
        if self._config.getoption("numprocesses", None):
            options += ("--numprocesses=0",)
        if self._config.getoption("cov_source", None):
            options += ("--no-cov",)
        invocation = self._config.invocation_params
        return subprocess.run(
            [sys.executable, "-m", "pytest", *(each for each in invocation.args if each != "--"), *options],
            cwd=invocation.dir,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            check=False,
        )

    def _report_flaky(self, flaky: list[Failure]) -> None:
        """Move the tracebacks from pytest's list of failures to the last lines, and keep them in a file."""
        if not flaky:
            return
        stats = self._terminal.stats
        lines = []
        for failure in flaky:
            lines.append(failure.verdict)
            for report in failure.reports:
                lines.append(report.longreprtext)
                lines += [f"{title}:\n{text}" for title, text in report.sections]
            for category in {"failed", "error"} & stats.keys():
                stats[category] = [each for each in stats[category] if each.nodeid != failure.node_id]
                if not stats[category]:
                    del stats[category]
            stats.setdefault("flaky", []).append(failure.reports[0])
        self._terminal._set_main_color()  # also adds the new category to the closing line
        path = self._config.rootpath / REPORT_FOLDER / f"{time.strftime('%Y%m%d-%H%M%S')}-{os.getpid()}.txt"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("\n".join(lines) + "\n", encoding="utf-8", errors="backslashreplace")
        self._last_lines += [*lines, f"\nFind each cause with --stress. The tracebacks are kept in {path}"]
