"""Saved sessions: snapshots of an interpreter, their storage and their replicas."""
