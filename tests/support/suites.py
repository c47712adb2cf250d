"""A pytest plugin that divides the tests into suites, generates seeded cases, and starts long files first.

1. A case without the marks `slow` and `nightly` is quick, unless the record says that its function takes too
   long (`cpu_record.py`). Such a function belongs to the integration suite, with all of these cases.
2. A case marked `slow` belongs to the integration suite, unless it is marked `nightly`. Of a function's cases
   that are marked `one_case`, only the first does.
3. The slow suite has every case that is marked `slow` or `nightly`, and the further seeds of all functions.
"""

import math
import time
import tomllib
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import pytest
from cpu_record import Record, Recorder, function_of
from suite_check import SuiteCheck, is_slow

ROUNDS_PER_RANGE = 10
"""The number of rounds that use up the range of a `seeds` mark. Later rounds continue beyond it."""
UNRECORDED_SLOW_CASE_SECONDS = 1.0
"""The estimate by which a file is scheduled until its integration tests are recorded."""


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("suites").addoption
    add("--quick", action="store_true", help="run only the quick suite")
    add("--integration", action="store_true", help="run only the integration suite")
    add("--slow", action="store_true", help="also run the tests marked slow or nightly")
    add(
        "--slow-part",
        choices=["first", "rest"],
        help="with --slow: run one slow case of each function, or all other slow cases",
    )
    add("--seeds", type=int, metavar="N", help="run each test marked `seeds` with N seeds")
    add("--seed", type=int, metavar="SEED", help="run each test marked `seeds` with this seed")
    add(
        "--seed-round", type=int, metavar="N", help="run only seeded tests, with the Nth tenth of their seeds"
    )
    add("--stop-at", type=float, metavar="TIME", help="skip the tests that would start after this Unix time")
    add("--record-durations", action="store_true", help="update the record of CPU times after the run")
    add(
        "--check-suites",
        metavar="PATHS",
        help="fail if a test function belongs to no suite, given the slow suites' comma-separated paths",
    )


def pytest_configure(config: pytest.Config) -> None:
    option = config.option
    if option.quick + option.integration + option.slow > 1:
        raise pytest.UsageError("--quick, --integration and --slow exclude each other: give one of them")
    if option.slow_part and not option.slow:
        raise pytest.UsageError("--slow-part selects from the slow suite: add --slow")
    for name, value in (("--seeds", option.seeds), ("--seed-round", option.seed_round)):
        if value is not None and value < 1:
            raise pytest.UsageError(f"invalid {name} {value}: use 1 or more")
    if option.record_durations:
        seeded = (option.seeds, option.seed, option.seed_round) != (None, None, None)
        partial = option.keyword or option.markexpr or any("::" in path for path in config.args)
        if seeded or partial or not (option.quick or option.integration):
            raise pytest.UsageError(
                "--record-durations measures whole files: give --quick or --integration, "
                "and select neither tests nor seeds"
            )
        config.pluginmanager.register(Recorder(config, "quick" if option.quick else "integration"))
    if option.check_suites is not None:
        config.pluginmanager.register(SuiteCheck(config, _always_quick_functions(config.rootpath)))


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
        count = 1 if is_slow(metafunc.definition) else mark.kwargs.get("quick", len(declared))
    seeds = [declared.start + index * declared.step for index in range(start, start + count)]
    name = "seed" if "seed" in metafunc.fixturenames else "first"
    metafunc.parametrize(name, seeds if option.seed is None else [option.seed])


# Runs before pytest's own hook, so that `-m slow` selects nightly tests and `-k` cannot change which case of
# a test belongs to a suite.
@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    option, record = config.option, Record.read(config.rootpath)
    for item in items:
        if item.get_closest_marker("nightly"):
            item.add_marker(pytest.mark.slow)

    def keep(is_wanted: Callable[[pytest.Item], object]) -> None:
        config.hook.pytest_deselected(items=[item for item in items if not is_wanted(item)])
        items[:] = filter(is_wanted, items)

    if option.quick or option.integration:
        long = record.functions.keys() - _always_quick_functions(config.rootpath)
        quick = {item for item in items if not is_slow(item) and function_of(item.nodeid) not in long}
        moved = {item for item in items if not is_slow(item)} - quick
        keep((quick if option.quick else moved | _slow_integration_cases(items)).__contains__)
    elif option.seed_round:
        keep(lambda item: item.get_closest_marker("seeds") and (option.slow or not is_slow(item)))
    elif option.slow_part:
        first = _one_slow_case_per_function(items)
        keep(lambda item: is_slow(item) and (item in first) == (option.slow_part == "first"))
    elif not option.slow and config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        # Reporting thousands of skips would hide the tests that lack a requirement.
        keep(lambda item: not is_slow(item))
    elif not option.slow:
        for item in filter(is_slow, items):
            item.add_marker(pytest.mark.skip(reason="slow test; run with --slow or --integration"))
    if hasattr(config, "workerinput"):  # a parallel run ends late if a long file starts late
        _sort_longest_file_first(
            items, record, "integration" if option.integration or option.slow else "quick"
        )


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.config.option.stop_at is not None and time.time() > item.config.option.stop_at:
        pytest.skip("the time for further seeds is used up")


def always_quick(root: Path) -> dict[str, dict[str, list[str]]]:
    """Return the tables of `tests/always_quick.toml`, which map a purpose to test functions."""
    path = root / "tests" / "always_quick.toml"
    return tomllib.loads(path.read_text(encoding="utf-8")) if path.exists() else {}


def _always_quick_functions(root: Path) -> set[str]:
    lists = [names for table in always_quick(root).values() for names in table.values()]
    return {f"tests/{name}" for names in lists for name in names}


def _slow_integration_cases(items: list[pytest.Item]) -> set[pytest.Item]:
    chosen: dict[str, pytest.Item] = {}
    for item in items:
        if item.get_closest_marker("slow") and not item.get_closest_marker("nightly"):
            is_variant = item.get_closest_marker("one_case")
            chosen.setdefault(f"{function_of(item.nodeid)} once" if is_variant else item.nodeid, item)
    return set(chosen.values())


def _one_slow_case_per_function(items: list[pytest.Item]) -> set[pytest.Item]:
    """Choose each function's first slow case, preferring one that the integration suite does not run."""
    integration = _slow_integration_cases(items)
    chosen: dict[str, pytest.Item] = {}
    for item in sorted(filter(is_slow, items), key=integration.__contains__):
        chosen.setdefault(function_of(item.nodeid), item)
    return set(chosen.values())


def _sort_longest_file_first(items: list[pytest.Item], record: Record, suite: str) -> None:
    def file_of(item: pytest.Item) -> str:
        return item.nodeid.partition("::")[0]

    estimates: Counter[str] = Counter()
    for item in filter(is_slow, items):
        estimates[file_of(item)] += UNRECORDED_SLOW_CASE_SECONDS
    # Sorted, because a sum of floats depends on its order, and all workers must arrive at the same list.
    for name in sorted({function_of(item.nodeid) for item in items}):
        estimates[name.partition("::")[0]] += record.functions.get(name, 0)
    seconds = {**estimates, **record.files[suite]}
    items.sort(key=lambda item: (-seconds[file_of(item)], file_of(item)))
