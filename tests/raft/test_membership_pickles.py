"""A `Membership` can be pickled, and loads the pickles of earlier releases."""

import pickle

from wetware.raft.core.confchange import Membership

JOINT = Membership(voters=frozenset({1}), outgoing=frozenset({2}))
PICKLE_OF_0_4 = (
    b"\x80\x02cwetware.raft.core.confchange\nMembership\nq\x00)\x81q\x01]q\x02(c__builtin__\nfrozenset\n"
    b"q\x03]q\x04K\x01a\x85q\x05Rq\x06h\x03]q\x07K\x02a\x85q\x08Rq\th\x03]q\n\x85q\x0bRq\x0ch\x03]q\r\x85"
    b"q\x0eRq\x0f\x89eb."
)


def test_pickles_of_this_release_and_of_earlier_ones_load():
    assert pickle.loads(pickle.dumps(JOINT)) == pickle.loads(PICKLE_OF_0_4) == JOINT
