"""Decides whether a failure may be tried again (`reruns.py`)."""

import enum
import subprocess
import traceback
from collections.abc import Iterator

import pytest

_LEAKS = (
    ResourceWarning,
    pytest.PytestUnraisableExceptionWarning,
    pytest.PytestUnhandledThreadExceptionWarning,
)


class FailureKind(enum.StrEnum):
    """What a failure means. The values appear in reports."""

    ORDINARY = "a failure"
    LEAK = "a leak"
    GUARANTEE = "an assertion of a guarantee's test has failed"
    VIOLATION = "a simulation, a fuzzer or a model has found a violation"
    CRASH = "a worker has crashed"
    COLLECTION = "collecting the tests has failed"

    @property
    def is_final(self) -> bool:
        """Whether one such failure fails the run, however often the test would pass."""
        return self not in {FailureKind.ORDINARY, FailureKind.LEAK}


def kind_of_failure(item: pytest.Function, phase: str, error: BaseException) -> FailureKind:
    """Classify the exception that a case has raised in its setup, call or teardown."""
    has_assertion = any(map(_is_assertion, _with_causes(error, set())))
    if has_assertion and item.get_closest_marker("guarantee"):
        return FailureKind.GUARANTEE
    # A search can also find a crash, so an exception of any type counts.
    has_finding = not all(_is_unclosed_resource(each) or _is_timeout(each) for each in _leaves(error))
    if _was_in_virtual_time(error):  # there, even a timeout is independent of the machine
        return FailureKind.VIOLATION
    if _is_search(item) and (has_assertion or (has_finding and phase == "call")):
        return FailureKind.VIOLATION
    # A teardown also closes the file's fixtures, and so finds what any of its tests has left behind.
    if phase == "teardown" or any(isinstance(each, _LEAKS) for each in _leaves(error)):
        return FailureKind.LEAK
    return FailureKind.ORDINARY


def _is_search(item: pytest.Function) -> bool:
    return bool(
        item.get_closest_marker("search")
        or item.get_closest_marker("seeds")
        or "seed" in item.fixturenames
        or getattr(item.function, "is_hypothesis_test", False)
    )


def _was_in_virtual_time(error: BaseException) -> bool:
    frames = traceback.walk_tb(error.__traceback__)
    return any(frame.f_globals.get("__name__") == "virtual_time" for frame, _ in frames)


def _is_unclosed_resource(error: BaseException) -> bool:
    return isinstance(error.__cause__ or error, ResourceWarning)


def _is_timeout(error: BaseException) -> bool:
    if isinstance(error, pytest.fail.Exception):
        return str(error).startswith("Timeout")  # pytest-timeout has no class of its own
    return isinstance(error, TimeoutError | subprocess.TimeoutExpired)


def _is_assertion(error: BaseException) -> bool:
    """Return True also for `pytest.fail`, which `pytest.raises` calls."""
    return isinstance(error, AssertionError | pytest.fail.Exception) and not _is_timeout(error)


def _leaves(error: BaseException) -> Iterator[BaseException]:
    if isinstance(error, BaseExceptionGroup):
        for member in error.exceptions:
            yield from _leaves(member)
    else:
        yield error


def _with_causes(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    """Yield an error and all that it wraps: a cleanup that times out must not hide a failed assertion."""
    if error is None or id(error) in seen:
        return
    seen.add(id(error))
    yield error
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    for inner in (*members, error.__cause__, error.__context__):
        yield from _with_causes(inner, seen)
