"""Limits given as numbers or as text with units."""

import pytest

from wetware import Limits
from wetware.errors import LocalError


def test_limit_accepts_a_number_or_text():
    assert Limits(memory="1MiB", deadline="1m30s", total_cpu="250ms") == Limits(
        memory=1 << 20, deadline=90, total_cpu=0.25
    )
    assert Limits.of({"output": "2kB"}).output == 2000


def test_invalid_limit_text_is_rejected():
    with pytest.raises(LocalError, match="limit memory: 'much' is not a size"):
        Limits(memory="much")
