"""Status messages for long waits, with a running clock on terminals."""

import threading
from types import SimpleNamespace

import pytest

from wetware.cli import waiting as module
from wetware.cli.waiting import WaitIndicator

CAP = 60


@pytest.fixture
def shown(monkeypatch):
    lines = []
    monkeypatch.setattr(module, "note", lines.append)
    monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: 5.0))
    return lines


def test_short_wait_prints_nothing(shown):
    with WaitIndicator():
        pass
    with WaitIndicator() as waiting:
        waiting.begin("compiling", after=CAP)
    assert shown == []


def test_long_wait_reports_its_start_and_end_once(shown, monkeypatch):
    monkeypatch.setattr(module, "LONG_WAIT_SECONDS", -1.0)
    told = threading.Event()
    monkeypatch.setattr(module, "note", lambda line: (shown.append(line), told.set()))
    with WaitIndicator() as waiting:
        waiting.begin("compiling")
        waiting.begin("compiling more")
        assert told.wait(CAP)
        waiting.end()
        waiting.end()
    assert shown == ["compiling", "done in 0 s"]


def test_wait_indicator_does_not_report_completion_if_the_operation_fails(shown, monkeypatch):
    monkeypatch.setattr(module, "LONG_WAIT_SECONDS", -1.0)
    told = threading.Event()
    monkeypatch.setattr(module, "note", lambda line: (shown.append(line), told.set()))

    def fail():
        with WaitIndicator() as waiting:
            waiting.begin("compiling")
            assert told.wait(CAP)
            raise OSError("full")

    with pytest.raises(OSError, match="full"):
        fail()
    assert shown == ["compiling"]


def test_wait_indicator_shows_the_elapsed_time_on_a_terminal_and_then_clears_it(shown, monkeypatch):
    clock, ran = [], threading.Event()
    monkeypatch.setattr(module, "supports_rich_output", lambda _stream: True)
    monkeypatch.setattr(module, "TICK_SECONDS", 0.001)
    monkeypatch.setattr(
        module, "show_transient_line", lambda line: (clock.append(line), len(clock) > 2 and ran.set())
    )
    with WaitIndicator() as waiting:
        waiting.begin("compiling")
        assert ran.wait(CAP)
    assert set(clock[:-1]) == {"0 s"}
    assert clock[-1] == ""
    assert not [thread for thread in threading.enumerate() if thread.name == "ww-waiting"]


@pytest.mark.parametrize(("part", "words"), [(None, "0 s"), (0.504, "0 s, about 50 %")])
def test_wait_indicator_shows_the_progress_next_to_the_elapsed_time(shown, monkeypatch, part, words):
    clock, ran = [], threading.Event()
    monkeypatch.setattr(module, "supports_rich_output", lambda _stream: True)
    monkeypatch.setattr(module, "TICK_SECONDS", 0.001)
    monkeypatch.setattr(module, "show_transient_line", lambda line: (clock.append(line), ran.set()))
    with WaitIndicator() as waiting:
        waiting.begin("compiling", progress=lambda: part)
        assert ran.wait(CAP)
    assert clock[0] == words
