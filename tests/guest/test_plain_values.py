"""Conversion of numpy's values in results to plain data."""

import pytest

from wetware.base.values.plain_values import to_plain

np = pytest.importorskip("numpy")


def test_numpy_scalars_arrays_and_datetimes_are_converted_to_plain_values():
    value = {np.int64(1): [np.True_, np.eye(2, dtype=int), np.datetime64("2025-01-02T03:04:05.000000006")]}
    assert repr(to_plain(value, 10)) == "{1: [True, [[1, 0], [0, 1]], '2025-01-02T03:04:05.000000006']}"


def test_array_above_the_size_limit_is_not_converted():
    array = np.zeros(11)
    assert to_plain(array, 10) is array
