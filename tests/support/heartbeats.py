"""Unsigned heartbeats and numbered peers, for testing code that does not check signatures."""

from wetware.cluster.core.heartbeat import Heartbeat
from wetware.cluster.keys.identity import PeerId


def peer(number):
    """Return a peer id. Peer ids sort in the order of their numbers."""
    return PeerId.from_public_key(number.to_bytes(32, "big"))


def beat(number, seq=1, *, epoch=1, ttl=10_000, server=None, host="", meta=(), lag=0):
    server = number if server is None else server
    return Heartbeat(peer(number), epoch, seq, ttl, server, host, tuple(meta), lag)
