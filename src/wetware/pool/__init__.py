"""Pools and supervisors: run work on a node that has capacity, and restart it if it fails."""
