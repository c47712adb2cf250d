"""Decisions of a server, without I/O."""
