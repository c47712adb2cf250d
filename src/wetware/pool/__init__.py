"""Pools: run work on whichever node has capacity, and retry it elsewhere if that node is lost."""
