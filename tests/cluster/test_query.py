"""Routing table queries, with a regression test for each defect of the Go implementation."""

import pytest
from heartbeats import beat, peer

from wetware.cluster.core.query import AllNodes, FromKey, Index, Limit, Match, UpToKey, first, query
from wetware.cluster.core.routing_table import Table
from wetware.errors import LocalError

META = {1: ["zone=a", "disk=ssd"], 2: ["zone=b"], 3: ["zone=a", "zone=c"], 4: [], 5: ["zone=ab"]}
HOSTS = {1: "alpha", 2: "beta", 3: "alpha", 4: "alphabet", 5: ""}


@pytest.fixture
def snapshot():
    table = Table()
    for number in (3, 1, 5, 2, 4):
        table.upsert(beat(number, host=HOSTS[number], meta=META[number], server=number << 32), 0)
    return table.snapshot()


def run(snapshot, selector, *constraints, reverse=False):
    return [r.beat.server >> 32 for r in query(snapshot, selector, constraints, reverse=reverse)]


def host(value, prefix=False):
    return Index("host", value, prefix)


def meta(value, prefix=False):
    return Index("meta", value, prefix)


def ident(number):
    return Index("id", str(peer(number)))


def test_query_for_all_nodes_orders_them_by_peer_id(snapshot):
    assert run(snapshot, AllNodes()) == [1, 2, 3, 4, 5]
    assert first(snapshot, AllNodes()).beat.peer == peer(1)
    assert first(Table().snapshot(), AllNodes()) is None


def test_exact_and_prefix_host_matches_are_distinguished(snapshot):
    assert run(snapshot, Match(host("alpha"))) == [1, 3]
    assert run(snapshot, Match(host("alpha", prefix=True))) == [1, 3, 4]
    assert run(snapshot, Match(host(""))) == [5]
    assert run(snapshot, Match(host("", prefix=True))) == [5, 1, 3, 4, 2]
    assert run(snapshot, Match(host("gamma", prefix=True))) == []


def test_meta_query_matches_against_the_node_metadata(snapshot):
    assert run(snapshot, Match(meta("zone=a"))) == [1, 3]
    assert run(snapshot, Match(meta("zone=a", prefix=True))) == [1, 3, 5]
    assert run(snapshot, Match(meta("zone=abc"))) == []  # the entry is a prefix of the query: no match
    assert run(snapshot, Match(meta("zone=", prefix=True))) == [1, 3, 5, 2]


def test_node_with_several_matches_is_returned_once(snapshot):
    assert run(snapshot, Match(meta("zone=", prefix=True))).count(3) == 1
    assert run(snapshot, FromKey(meta(""))) == [1, 3, 5, 2]
    assert run(snapshot, FromKey(meta("")), Limit(2)) == [1, 3]


def test_peer_ids_are_matched_by_their_text_form(snapshot):
    text = str(peer(2))
    assert run(snapshot, Match(Index("id", text))) == [2]
    assert run(snapshot, Match(Index("id", text[:-3], prefix=True))) == [
        1,
        2,
        3,
        4,
        5,
    ]  # they differ at the end
    assert run(snapshot, Match(Index("id", "12D3", prefix=True))) == [1, 2, 3, 4, 5]
    assert run(snapshot, Match(Index("id", "nobody"))) == []


def test_nodes_can_be_selected_by_a_server_id_or_by_a_range_of_server_ids(snapshot):
    number = (3 << 32).to_bytes(8, "big")
    assert run(snapshot, Match(Index("server", number))) == [3]
    assert run(snapshot, Match(Index("server", number[:4], prefix=True))) == [3]
    assert run(snapshot, FromKey(Index("server", number))) == [3, 4, 5]
    assert run(snapshot, AllNodes()) == run(snapshot, FromKey(Index("server", bytes(8))))
    assert run(snapshot, FromKey(Index("server", bytes(8))), UpToKey(Index("server", number))) == [1, 2, 3]
    for wrong in (number[:7], number + b"\0"):
        with pytest.raises(LocalError, match="8 bytes"):
            Index("server", wrong)


def test_range_bounds_are_inclusive(snapshot):
    assert run(snapshot, FromKey(host("alpha"))) == [1, 3, 4, 2]
    assert run(snapshot, FromKey(host("alpha")), UpToKey(host("alphabet"))) == [1, 3, 4]
    assert run(snapshot, FromKey(host("alpha")), UpToKey(host("alpha"))) == [1, 3]
    assert run(snapshot, FromKey(host("alpha")), UpToKey(host("alpha", prefix=True))) == [1, 3, 4]
    assert run(snapshot, FromKey(host("b")), UpToKey(host("a"))) == []
    assert run(snapshot, FromKey(ident(2)), UpToKey(ident(4))) == [2, 3, 4]
    assert run(snapshot, AllNodes(), UpToKey(ident(3))) == [1, 2, 3]


def test_range_that_ends_past_the_last_entry_returns_the_remaining_entries(snapshot):
    """The Go implementation dereferences nil here."""
    assert run(snapshot, FromKey(host("alpha")), UpToKey(host("zzz"))) == [1, 3, 4, 2]
    assert run(snapshot, FromKey(host("zzz"))) == []
    assert run(snapshot, FromKey(host("alpha")), UpToKey(host("")), reverse=True) == [3, 1, 5]


def test_range_query_is_rejected_if_its_two_bounds_refer_to_different_indexes(snapshot):
    for selector, end in [
        (AllNodes(), host("a")),
        (FromKey(host("a")), meta("a=b")),
        (Match(host("a")), ident(1)),
    ]:
        with pytest.raises(LocalError, match="must use the same index"):
            query(snapshot, selector, [UpToKey(end)])


def test_query_with_several_limits_uses_the_smallest_one(snapshot):
    limit = Limit(2)
    assert run(snapshot, AllNodes(), limit) == [1, 2]
    # the Go implementation continues counting from the last query
    assert run(snapshot, AllNodes(), limit) == [1, 2]
    assert run(snapshot, AllNodes(), Limit(3), limit, Limit(9)) == [1, 2]
    assert run(snapshot, AllNodes(), Limit(4), UpToKey(ident(3))) == [1, 2, 3]
    assert run(snapshot, AllNodes(), Limit(1 << 63)) == [1, 2, 3, 4, 5]
    for wrong in (0, -1):
        with pytest.raises(LocalError, match=rf"expected limit > 0 \(got {wrong}\)"):
            query(snapshot, AllNodes(), [Limit(wrong)])


def test_reversed_query_returns_the_nodes_in_the_opposite_order(snapshot):
    assert run(snapshot, AllNodes(), reverse=True) == [5, 4, 3, 2, 1]
    assert run(snapshot, AllNodes(), Limit(2), reverse=True) == [5, 4]
    assert run(snapshot, Match(host("alpha")), reverse=True) == [3, 1]
    assert run(snapshot, Match(host("alpha", prefix=True)), reverse=True) == [4, 3, 1]
    assert run(snapshot, FromKey(host("alpha")), reverse=True) == [3, 1, 5]
    assert run(snapshot, FromKey(host("alpha", prefix=True)), reverse=True) == [4, 3, 1, 5]
    assert run(snapshot, FromKey(host("beta")), UpToKey(host("alphabet")), reverse=True) == [2, 4]
    assert run(snapshot, FromKey(ident(4)), UpToKey(ident(2)), reverse=True) == [4, 3, 2]


def test_invalid_index_is_rejected():
    for kind, value in [("ttl", "1"), ("host", b"x"), ("server", "x"), ("", "")]:
        with pytest.raises(LocalError):
            Index(kind, value)
