"""Kept sandboxes: interpreters that the cluster saves when they are idle, and wakes on any node."""
