"""Counts, listings and problems of durable work, for metrics, `ww ui` and `ww doctor`."""
