"""Cluster membership, failure detection and login, without I/O."""
