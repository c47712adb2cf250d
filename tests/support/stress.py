"""A pytest plugin that makes races likely: `--stress N` repeats each case with random stalls."""

import dataclasses

import pytest
from _pytest.python import CallSpec
from stalls import stalling


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("suites").addoption(
        "--stress", type=int, metavar="N", help="run each case N times, with random stalls of the event loop"
    )


def pytest_configure(config: pytest.Config) -> None:
    count = config.option.stress
    if count is None:
        return
    if count < 1:
        raise pytest.UsageError(f"invalid --stress {count}: use 1 or more")
    config.option.no_rerun = True  # a rare failure is what this run looks for
    config.pluginmanager.register(Stress(count))


class Stress:
    """Repeats the selected cases, each time with other stalls."""

    def __init__(self, count: int) -> None:
        self._count = count

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Function]) -> None:
        items[:] = [_repetition(item, number) for item in items for number in range(self._count)]

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Function):
        with stalling(item.stash[_NUMBER]):
            return (yield)


_NUMBER = pytest.StashKey[int]()


def _repetition(item: pytest.Function, number: int) -> pytest.Function:
    """Copy a case. A parameter instead would change the IDs before they are selected."""
    parameters = getattr(item, "callspec", CallSpec())
    copy = type(item).from_parent(
        item.parent,
        name=item.name,
        originalname=item.originalname,
        # pytest-xdist would run cases with equal IDs only once.
        callspec=dataclasses.replace(parameters, _idlist=[*parameters._idlist, f"stress{number}"]),
        fixtureinfo=item._fixtureinfo,
    )
    copy.own_markers = list(item.own_markers)
    copy.stash[_NUMBER] = number
    return copy
