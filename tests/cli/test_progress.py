"""Progress display for transfers."""

from types import SimpleNamespace

import pytest

from wetware.cli import progress
from wetware.cli.progress import Progress


def stderr(*, terminal):
    return SimpleNamespace(stderr=SimpleNamespace(isatty=lambda: terminal))


@pytest.fixture
def shown(monkeypatch):
    """Provide the lines shown on a fake terminal, and a manual clock."""
    lines, clock = [], [100.0]
    monkeypatch.setattr(progress, "sys", stderr(terminal=True))
    monkeypatch.setattr(progress, "show_transient_line", lines.append)
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: clock[0]))
    return lines, clock


def test_long_transfer_shows_percentage_and_rate(shown):
    lines, clock = shown
    with Progress("sending data") as told:
        told(1 << 20, 9 << 20)  # already transferred before the start
        clock[0] += 1
        told(3 << 20, 9 << 20)
        told(4 << 20, 9 << 20)  # too soon
        clock[0] += 1
        told(9 << 20, 9 << 20)
    assert lines == ["sending data: 33 % of 9 MiB, 2 MiB/s", "sending data: 100 % of 9 MiB, 4 MiB/s", ""]


def test_progress_is_not_shown_for_a_short_transfer_or_without_a_terminal(shown, monkeypatch):
    lines, clock = shown
    with Progress("sending data") as told:
        clock[0] += 0.1
        told(0, 0)
    monkeypatch.setattr(progress, "sys", stderr(terminal=False))
    with Progress("sending data") as told:
        clock[0] += 10
        told(5, 10)
    assert lines == []
