"""The kinds of exit reasons that a guest sees."""

import warnings

import pytest

from wetware.guest.process import Ended
from wetware.process.reasons import NodeLost
from wetware.schema.process_capnp import ExitReason


def test_lost_node_equals_its_spelling_inside_and_outside_guests():
    kind = Ended.of(ExitReason.new(node_lost="n")).kind
    names = (NodeLost.kind, "node_lost", "killed")
    assert [kind == each for each in names] == [True, True, False]
    assert [each != kind for each in names] == [False, False, True]
    with pytest.warns(RuntimeWarning, match='only as "node_lost"'):
        assert {"node_lost": 1}[kind] == 1
    with warnings.catch_warnings(action="error"):
        assert {"node_lost": 1}[kind] == 1
    assert (type(str(kind)), str(kind)) == (str, "node_lost")
