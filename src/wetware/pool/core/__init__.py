"""Decisions on placement, scheduling and restarts, without I/O."""
