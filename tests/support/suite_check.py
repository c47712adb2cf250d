"""A pytest plugin that finds the test functions that no suite runs (`--check-suites`).

It compares the functions in the source files with the collected cases. A test that is skipped because a
requirement is missing still belongs to its suite.
"""

import ast
from collections import Counter
from collections.abc import Generator, Iterator

import pytest
from cpu_record import function_of


def declared_tests(body: list[ast.stmt], prefix: str) -> Iterator[str]:
    """Yield the IDs of the test functions that a module or class defines."""
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from declared_tests(node.body, f"{prefix}::{node.name}")
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name.startswith("test_"):
            yield f"{prefix}::{node.name}"


def is_slow(item: pytest.Item) -> bool:
    """Return whether a mark keeps a case out of the quick suite."""
    return bool(item.get_closest_marker("slow") or item.get_closest_marker("nightly"))


def _is_always_skipped(case: pytest.Item) -> bool:
    """Return False for a skipped parameter too, which stands in for the cases of a missing requirement."""
    skip = case.get_closest_marker("skip")
    if skip is None:
        return False
    is_parameter = hasattr(case, "callspec") and skip in case.callspec.marks
    return not is_parameter or skip.kwargs.get("reason", "").startswith("got empty parameter set")


class SuiteCheck:
    """Ends the collection with an error that lists the functions, each with the reason."""

    def __init__(self, config: pytest.Config, always_quick: set[str]) -> None:
        self._always_quick = always_quick
        self._root = config.rootpath
        self._slow_paths = [self._root / path for path in config.option.check_suites.split(",") if path]
        self._skipped_files: set[str] = set()

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:  # pytest reports a file that it cannot import
            self._skipped_files.add(report.nodeid)

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None, None, None]:
        cases: dict[str, list[pytest.Item]] = {}
        for item in items:
            cases.setdefault(function_of(item.nodeid), []).append(item)
        problems = [
            f"{name}: {reason}"
            for name, count in Counter(self._declared()).items()
            if (reason := self._reason(count, cases.get(name, [])))
        ]
        problems += [
            f"{name}: always_quick.toml lists it, but it has no unmarked case; update the list"
            for name in sorted(self._always_quick)
            if all(map(is_slow, cases.get(name, [])))
        ]
        if problems:
            raise pytest.UsageError(
                "\n".join(["these test functions are missing from the suites:", *problems])
            )
        return (yield)

    def _declared(self) -> Iterator[str]:
        for path in sorted((self._root / "tests").rglob("*.py")):
            name, source = path.relative_to(self._root).as_posix(), path.read_bytes()
            if b"def test_" in source and name not in self._skipped_files:
                yield from declared_tests(ast.parse(source).body, name)

    def _reason(self, definitions: int, cases: list[pytest.Item]) -> str | None:
        if definitions > 1:
            return "a later function has the same name; rename one of them"
        if not cases:
            return "pytest does not collect it; name its file test_*.py and its class Test*"
        runnable = [case for case in cases if not _is_always_skipped(case)]
        if not runnable:
            return "it has no cases or is always skipped; give it a case, or a condition with `skipif`"
        only_slow = all(case.get_closest_marker("nightly") for case in runnable)
        if only_slow and not any(map(runnable[0].path.is_relative_to, self._slow_paths)):
            return "`make.py slow` does not find it; write `pytest.mark.nightly` in its file"
        return None
