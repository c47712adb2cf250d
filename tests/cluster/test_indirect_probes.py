"""Indirect probes: suspects are probed again, and a bounded set of requesters is notified once."""

from heartbeats import peer

from wetware.cluster.core.indirect_probes import MAX_INDIRECTLY_PROBED_NODES, IndirectProbes

A, B, C = peer(1), peer(2), peer(3)


def test_suspects_are_probed_again_after_the_interval():
    inquiries = IndirectProbes(4)
    assert inquiries.due({A}, 9.0) == []
    inquiries.record_probe(A, 1.0)
    inquiries.record_probe(B, 1.5)
    assert inquiries.due({A, B}, 0.9) == []
    assert inquiries.due({A, B}, 1.0) == [A]
    assert inquiries.due({A, B}, 1.1) == [A]  # due until it is probed
    inquiries.record_probe(A, 2.0)
    assert inquiries.due({B}, 3.0) == [B]
    assert inquiries.due({A, B}, 3.0) == [B]  # A was briefly not a suspect
    inquiries.forget(B)
    assert inquiries.due({B}, 3.0) == []


def test_requester_of_an_indirect_probe_is_notified_only_once():
    inquiries = IndirectProbes(4)
    assert inquiries.wait(A, B, 2.0)
    assert inquiries.wait(A, C, 1.0)
    assert inquiries.take_waiters(B, 0.5) == []
    assert inquiries.take_waiters(A, 1.5) == [B]  # the other request has expired
    assert inquiries.take_waiters(A, 1.5) == []
    inquiries.wait(A, B, 9.0)
    inquiries.forget(A)
    assert inquiries.take_waiters(A, 1.5) == []


def test_number_of_pending_probe_requests_is_limited():
    inquiries = IndirectProbes(4)
    took = [inquiries.wait(peer(n), peer(1000 + m), 1.0) for n in range(300) for m in range(6)]
    assert took.count(True) == len(inquiries) == MAX_INDIRECTLY_PROBED_NODES * 4
    assert inquiries.wait(peer(0), peer(1000), 5.0)  # an existing request can be extended
    inquiries.expire(1.0)
    assert len(inquiries) == 1
    assert inquiries.wait(peer(299), peer(1), 5.0)
