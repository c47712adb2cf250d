"""Fixtures that the sandbox tests share."""

import pytest

from wetware import Node


@pytest.fixture
def patient(monkeypatch):
    """Give interruptions as much time as a loaded machine needs."""
    monkeypatch.setattr("wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS", 30.0)


@pytest.fixture
async def node():
    async with Node() as running:
        yield running
        assert running.ps() == [], "something was left running"
