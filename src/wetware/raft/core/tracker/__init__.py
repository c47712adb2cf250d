"""Tracks the replication progress of a leader's followers, and the votes that a candidate has received."""
