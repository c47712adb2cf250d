"""The committed record of the tests' CPU times (`tests/durations.json`), and the plugin that updates it.

A time includes the child processes that the test has waited for. Unlike wall-clock time, it hardly depends on
what else the machine is doing.
"""

import json
import resource
import time
from collections import Counter
from collections.abc import Generator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Self

import pytest

MAX_QUICK_SECONDS = 0.3
"""The CPU time that the unmarked cases of a quick test function may take together."""
RECORD_PATH = "tests/durations.json"


def function_of(node_id: str) -> str:
    """Return a test case's ID without its parameters."""
    return node_id.partition("[")[0]


@dataclass
class Record:
    """CPU times in seconds.

    Attributes:
        functions: the unmarked cases of each function that exceeds `MAX_QUICK_SECONDS`, without the setup of
            fixtures that it shares with other functions.
        files: for the suites `quick` and `integration`, the total of each file.
    """

    functions: dict[str, float]
    files: dict[str, dict[str, float]]

    @classmethod
    def read(cls, root: Path) -> Self:
        """Read a project's record, which is empty if the file is missing."""
        path = root / RECORD_PATH
        if not path.exists():
            return cls({}, {"quick": {}, "integration": {}})
        return cls(**json.loads(path.read_text(encoding="utf-8")))

    def update(self, suite: str, functions: dict[str, float], files: dict[str, float]) -> None:
        """Replace the times that were measured, and keep the others."""
        rounded = {name: round(seconds, 1) for name, seconds in (self.functions | functions).items()}
        self.functions = {name: seconds for name, seconds in rounded.items() if seconds > MAX_QUICK_SECONDS}
        self.files[suite] |= {name: round(seconds, 1) for name, seconds in files.items()}

    def write(self, root: Path) -> None:
        """Write the record, without the files and functions that no longer exist."""

        def exists(name: str) -> bool:
            file, *inside = name.split("::")
            if not (root / file).exists():
                return False
            return not inside or f"def {inside[-1]}(" in (root / file).read_text(encoding="utf-8")

        for times in (self.functions, *self.files.values()):
            for name in [name for name in times if not exists(name)]:
                del times[name]
        text = json.dumps(asdict(self), indent=1, sort_keys=True)
        (root / RECORD_PATH).write_text(text + "\n", encoding="utf-8")


def cpu_seconds() -> float:
    """Return the CPU time of this process and of the children that it has waited for."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


class Recorder:
    """Measures each test where it runs, and adds up the reports in the main process."""

    def __init__(self, config: pytest.Config, suite: str) -> None:
        self._config, self._suite = config, suite
        self._started = self._shared = 0.0
        self._functions: Counter[str] = Counter()
        self._files: Counter[str] = Counter()
        self._passed: set[str] = set()
        self._failed: set[str] = set()

    def pytest_runtest_logstart(self) -> None:
        self._started, self._shared = cpu_seconds(), 0.0

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, request: pytest.FixtureRequest) -> Generator[None, object, object]:
        # Moving the first user of a shared fixture to another suite would only pass its cost on to the next.
        started, shared = cpu_seconds(), self._shared
        try:
            return (yield)
        finally:
            if request.scope != "function":
                self._shared = shared + cpu_seconds() - started

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.when == "teardown":  # pytest-xdist sends a report's attributes to the main process
            report.cpu_seconds = cpu_seconds() - self._started
            report.unmarked_seconds = (
                None if item.get_closest_marker("slow") else report.cpu_seconds - self._shared
            )
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        function = function_of(report.nodeid)
        if report.failed:
            self._failed.add(function)
        elif report.passed and report.when == "call":
            self._passed.add(function)
        if hasattr(report, "cpu_seconds"):  # a crashed worker's report has none
            self._files[function.partition("::")[0]] += report.cpu_seconds
            if report.unmarked_seconds is not None:
                self._functions[function] += report.unmarked_seconds

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter, exitstatus: int) -> None:
        if hasattr(self._config, "workerinput") or exitstatus == pytest.ExitCode.INTERRUPTED:
            return
        record = Record.read(self._config.rootpath)
        complete = self._passed - self._failed  # a skipped or failed test says nothing about its duration
        functions = {name: seconds for name, seconds in self._functions.items() if name in complete}
        record.update(self._suite, functions, self._files)
        record.write(self._config.rootpath)
        terminalreporter.write_line(f"recorded {self._files.total():.0f} CPU seconds in {RECORD_PATH}")
