"""Which nodes a client trusts after its node has listed the members."""

import pytest

from wetware.client.node_trust import NodeTrust
from wetware.cluster.keys.identity import NodeKey


@pytest.mark.parametrize("only", [True, False])
def test_pinned_client_trusts_no_stranger_even_if_its_node_accepts_any(only):
    pinned, member, stranger = (NodeKey(bytes([each]) * 32).peer.text for each in range(3))
    trust = NodeTrust(pinned)
    trust.record_accepted([member], only=only)
    assert [trust.allows(each) for each in (pinned, member, stranger)] == [True, True, False]
