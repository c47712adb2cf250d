"""A pytest plugin that records results by commit, so that a run can be resumed (`--resume`).

1. A result is recorded only while the working tree equals the commit, and is reused only for that commit,
   with the same Python and the same settings.
2. A case is left out only if its latest result is a pass, and it has not failed more often than passed. A
   skip is not a pass, and a leak voids the earlier passes of its file.
3. Resuming is not a way to rerun a final failure (`failure_kinds.py`): it fails every later run too.
"""

import dataclasses
import json
import os
import platform
import subprocess
from collections import Counter, defaultdict
from collections.abc import Generator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from failure_kinds import FailureKind

if TYPE_CHECKING:
    from xdist.workermanage import WorkerController

RECORD_FOLDER = "build/results"
MAX_LISTED_FILES = 15


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("suites").addoption(
        "--resume", action="store_true", help="record results, and leave out what has passed on this commit"
    )


def pytest_configure(config: pytest.Config) -> None:
    if not config.option.resume:
        return
    if config.option.stress:
        raise pytest.UsageError("--resume and --stress exclude each other: give one of them")
    if hasattr(config, "workerinput"):
        config.pluginmanager.register(Selection(set(config.workerinput["passed_cases"])))
        return
    commit, changes = _working_tree(config.rootpath)
    if not changes:
        config.pluginmanager.register(Recorder(config, commit))
    elif not config.option.rerun_folder:
        raise pytest.UsageError(
            f"results are recorded by commit, but the working tree has changes ({', '.join(changes[:3])}): "
            "commit them, or run pytest without --resume"
        )


def _working_tree(root: Path) -> tuple[str, list[str]]:
    """Return the commit that is checked out, and the paths that differ from it."""
    git = ["git", "--no-optional-locks", "-C", str(root)]
    try:
        commit, status = (
            subprocess.run([*git, *words], capture_output=True, text=True, check=True).stdout
            for words in (["rev-parse", "HEAD"], ["status", "--porcelain", "--untracked-files=normal"])
        )
    except (OSError, subprocess.CalledProcessError) as error:
        raise pytest.UsageError(
            f"git finds no commit in {root} ({error}): use a clone, or run pytest without --resume"
        ) from error
    return commit.strip(), [line[3:] for line in status.splitlines()]


def _settings(config: pytest.Config) -> str:
    """Describe what makes the same case of the same commit test something else."""
    words = [
        f"Python {platform.python_version()}",
        *(option for option in ("--slow", "--real-processes") if config.getoption(option, default=False)),
        *(os.path.relpath(path, config.rootpath) for path in config.getini("pythonpath")),
        os.environ.get("WW_WASMTIME_LIBRARY", ""),
    ]
    return " ".join(filter(None, words))


@dataclasses.dataclass(frozen=True)
class Result:
    """One line of a record. The outcome is "passed", "skipped", or the name of a `FailureKind`."""

    case: str
    outcome: str
    seconds: float
    settings: str

    @property
    def file(self) -> str:
        return self.case.partition("::")[0]


def _outcome(reports: list[pytest.TestReport]) -> str:
    kinds = {getattr(report, "failure_kind", FailureKind.CRASH) for report in reports if report.failed}
    for kind in (FailureKind.GUARANTEE, FailureKind.VIOLATION, FailureKind.LEAK, *FailureKind):
        if kind in kinds:
            return kind.name
    has_run = any(report.when == "call" for report in reports)
    return "passed" if has_run and all(report.passed for report in reports) else "skipped"


def _mostly_failed_cases(results: list[Result]) -> set[str]:
    passes = Counter(result.case for result in results if result.outcome == "passed")
    return set(
        Counter(result.case for result in results if result.outcome == FailureKind.ORDINARY.name) - passes
    )


def _passed_cases(results: list[Result]) -> set[str]:
    passed: set[str] = set()
    for result in results:
        if result.outcome == "passed":
            passed.add(result.case)
        elif result.outcome == FailureKind.LEAK.name:
            passed = {case for case in passed if not case.startswith(f"{result.file}::")}
        else:
            passed.discard(result.case)
    return passed - _mostly_failed_cases(results)


class Selection:
    """Leaves out the cases that have passed, in each process that collects."""

    def __init__(self, passed: set[str]) -> None:
        self.passed = passed
        self.left_out = 0

    # Runs after the other hooks, so that it counts only selected cases.
    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(
        self, config: pytest.Config, items: list[pytest.Item]
    ) -> Generator[None]:
        yield
        passed = [item for item in items if item.nodeid in self.passed]
        items[:] = [item for item in items if item.nodeid not in self.passed]
        config.hook.pytest_deselected(items=passed)
        self.left_out = getattr(config, "workeroutput", {})["left_out"] = len(passed)


class Recorder:
    """Appends each case's result to the commit's record in the main process, and reports on that record."""

    def __init__(self, config: pytest.Config, commit: str) -> None:
        self._config = config
        self._commit = commit
        self._path = config.rootpath / RECORD_FOLDER / f"{commit}.jsonl"
        self._settings = _settings(config)
        self._reports: dict[str, list[pytest.TestReport]] = {}
        self._has_changed = False
        self._lines: list[str] = []
        # A rerun must repeat all the cases that it is given.
        self._selection = Selection(set() if config.option.rerun_folder else _passed_cases(self._read()))
        config.pluginmanager.register(self._selection)

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: WorkerController) -> None:
        # Workers must agree on their cases, although the record grows before a crashed one is replaced.
        node.workerinput["passed_cases"] = sorted(self._selection.passed)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: WorkerController) -> None:
        output = getattr(node, "workeroutput", {})
        self._selection.left_out = output.get("left_out", self._selection.left_out)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        reports = self._reports.setdefault(report.nodeid, [])
        reports.append(report)
        if report.when == "teardown":
            del self._reports[report.nodeid]
            if not report.failed and any(each.failed for each in reports):
                return  # it has been recorded
        elif not report.failed:  # a failure is recorded at once, in case the run ends during the teardown
            return
        self._has_changed = self._has_changed or _working_tree(self._config.rootpath) != (self._commit, [])
        if not self._has_changed:
            seconds = round(sum(each.duration for each in reports), 2)
            self._append(Result(report.nodeid, _outcome(reports), seconds, self._settings))

    # Ends after the reruns, which can change both the exit status and the record.
    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> Generator[None]:
        yield
        if self._config.option.rerun_folder:
            return
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and self._selection.left_out:
            session.exitstatus = pytest.ExitCode.OK
        results = self._read()
        final = {kind.name for kind in FailureKind if kind.is_final}
        problems = [
            f"FAILED on this commit, which resuming cannot undo; commit a fix: {case}"
            for case in dict.fromkeys(result.case for result in results if result.outcome in final)
        ]
        problems += [f"has failed more often than passed: {case}" for case in _mostly_failed_cases(results)]
        if self._has_changed:
            problems.append("the working tree has changed, so later results are not recorded; run again")
        if problems and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        self._lines = [*self._summary(results), *problems]

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section(f"results in {self._path.relative_to(self._config.rootpath)}")
        for line in self._lines:
            terminalreporter.write_line(line)

    def _summary(self, results: list[Result]) -> list[str]:
        latest = {result.case: result for result in results}.values()
        seconds: defaultdict[str, float] = defaultdict(float)
        for result in latest:
            seconds[result.file] += result.seconds
        slowest = sorted(seconds, key=seconds.__getitem__, reverse=True)[:MAX_LISTED_FILES]
        passed = _passed_cases(results)
        skipped = sum(result.outcome == "skipped" for result in latest)
        failed = {result.case for result in results if result.outcome in FailureKind.__members__}
        return [
            *(f"{seconds[file]:7.0f} s  {file}" for file in slowest),
            *(f"passed only after a failure: {case}" for case in sorted(failed & passed)),
            (
                f"{len(passed)} cases have passed on this commit, {skipped} were skipped, and "
                f"{len(latest) - len(passed) - skipped} have failed; "
                f"this run left out {self._selection.left_out}"
            ),
        ]

    def _append(self, result: Result) -> None:
        self._path.parent.mkdir(parents=True, exist_ok=True)
        with self._path.open("a", encoding="utf-8") as record:
            record.write(json.dumps(dataclasses.asdict(result)) + "\n")

    def _read(self) -> list[Result]:
        lines = self._path.read_text(encoding="utf-8").splitlines() if self._path.exists() else []
        try:
            results = [Result(**json.loads(line)) for line in lines]
        except (ValueError, TypeError) as error:
            raise pytest.UsageError(f"the record {self._path} is damaged ({error}): delete it") from error
        return [result for result in results if result.settings == self._settings]
