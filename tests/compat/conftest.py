"""Keeps the recorded results of functions, which are older than their retention."""

import math

import pytest


@pytest.fixture(autouse=True)
def results_never_expire(monkeypatch):
    monkeypatch.setattr("wetware.work.node.sweeper.RESULT_RETENTION_SECONDS", math.inf)
