"""Raft consensus: an I/O-free core, a durable log, and a node that runs over Cap'n Proto."""
