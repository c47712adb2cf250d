"""A pytest plugin that selects a suite by the tests' marks, and generates seeded cases."""

import enum
import math
import re
import time
from pathlib import Path

import pytest

ROUNDS_PER_RANGE = 10
"""The number of rounds that use up the range of a `seeds` mark. Later rounds continue beyond it."""


class Suite(enum.Enum):
    """The suite of a case. The values are the marks; if a case has several, the last one decides."""

    QUICK = None
    INTEGRATION = "slow"
    GATE = "nightly"
    SOAK = "soak"
    UPSTREAM = "upstream"

    @property
    def is_nightly(self) -> bool:
        """Whether a change is accepted without this suite."""
        return self not in {Suite.QUICK, Suite.INTEGRATION}


_SUITES_BY_MARK = {suite.value: suite for suite in reversed(Suite) if suite.value}
_MARKED_FILE = re.compile(
    rf"(?m)^pytestmark = [^(#\n]*pytest\.mark\.({'|'.join(_SUITES_BY_MARK)})\b".encode()
)


def suite_of(item: pytest.Item) -> Suite:
    """Return the suite that a case's marks select."""
    marks = {mark.name for mark in item.iter_markers()}
    return next((suite for mark, suite in _SUITES_BY_MARK.items() if mark in marks), Suite.QUICK)


def _named_suites(config: pytest.Config) -> set[Suite]:
    """Return the suites whose own options are given."""
    return {suite for suite in Suite if config.getoption(suite.name.lower())}


def guarantees_of(item: pytest.Item) -> set[str]:
    """Return the keys in a case's `guarantee` marks."""
    return {key for mark in item.iter_markers("guarantee") for key in mark.args}


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("suites").addoption
    add("--quick", action="store_true", help="run only the unmarked tests")
    add("--integration", action="store_true", help="run only the tests marked slow, but not nightly")
    add("--gate", action="store_true", help="run only the tests marked nightly, but not soak or upstream")
    add("--soak", action="store_true", help="run only the tests marked soak")
    add("--upstream", action="store_true", help="run only the tests marked upstream")
    add("--slow", action="store_true", help="run the tests of all suites")
    add("--guarantee", metavar="KEY", help="run only the tests of this guarantee of AUDITING.md")
    add("--seeds", type=int, metavar="N", help="run each test marked `seeds` with N seeds")
    add("--seed", type=int, metavar="SEED", help="run each test marked `seeds` with this seed")
    add(
        "--seed-round", type=int, metavar="N", help="run only seeded tests, with the Nth tenth of their seeds"
    )
    add("--stop-at", type=float, metavar="TIME", help="skip the tests that would start after this Unix time")


def pytest_configure(config: pytest.Config) -> None:
    option = config.option
    if len(_named_suites(config)) + option.slow > 1:
        raise pytest.UsageError(
            "--quick, --integration, --gate, --soak, --upstream and --slow exclude each other: "
            "give one of them"
        )
    for name, value in (("--seeds", option.seeds), ("--seed-round", option.seed_round)):
        if value is not None and value < 1:
            raise pytest.UsageError(f"invalid {name} {value}: use 1 or more")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare each worker of the quick suite from importing the files that are marked as a whole."""
    if config.option.quick and collection_path.match("test_*.py"):
        return True if _MARKED_FILE.search(collection_path.read_bytes()) else None
    return None


@pytest.hookimpl(tryfirst=True)
def pytest_pycollect_makeitem(
    collector: pytest.Collector, name: str, obj: object
) -> list[pytest.Item] | None:
    """Spare each worker of the quick suite from generating the cases of marked functions."""
    if collector.config.option.quick and name.startswith("test_"):
        return [] if any(mark.name in _SUITES_BY_MARK for mark in getattr(obj, "pytestmark", ())) else None
    return None


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Generate the cases of `@pytest.mark.seeds(range(…), quick=N)`, for the parameter `seed` or `first`."""
    mark = metafunc.definition.get_closest_marker("seeds")
    if mark is None:
        return
    [declared], option = mark.args, metafunc.config.option
    start = 0
    if option.seed_round:
        count = math.ceil(len(declared) / ROUNDS_PER_RANGE)
        start = (option.seed_round - 1) * count
    elif option.seeds:
        count = option.seeds
    else:
        count = mark.kwargs.get("quick", len(declared) if suite_of(metafunc.definition) is Suite.QUICK else 1)
    seeds = [declared.start + index * declared.step for index in range(start, start + count)]
    name = "seed" if "seed" in metafunc.fixturenames else "first"
    metafunc.parametrize(name, seeds if option.seed is None else [option.seed])


# Runs before pytest's own hook, so that `-m slow` and `-m nightly` also select the later suites.
@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    option = config.option
    named = _named_suites(config)
    wanted = set(Suite) if option.slow else named or {Suite.QUICK}
    # In a whole suite, thousands of skips would hide the tests that lack a requirement.
    reports_others = config.args_source is pytest.Config.ArgsSource.ARGS and not named
    selected = []
    deselected = []
    for item in items:
        suite = suite_of(item)
        if suite.is_nightly:
            item.add_marker(pytest.mark.nightly)
            item.add_marker(pytest.mark.slow)
        lacks_seeds = option.seed_round and not item.get_closest_marker("seeds")
        if lacks_seeds or (option.guarantee and option.guarantee not in guarantees_of(item)):
            deselected.append(item)
        elif suite in wanted:
            selected.append(item)
        elif reports_others:
            item.add_marker(pytest.mark.skip(reason=f"slow test; run with --slow or --{suite.name.lower()}"))
            selected.append(item)
        else:
            deselected.append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.config.option.stop_at is not None and time.time() > item.config.option.stop_at:
        pytest.skip("the time for further seeds is used up")
