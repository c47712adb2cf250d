"""The performance study behind `ww bench`.

The scripts in the repository's `benchmarks/` reuse it to compare wetware with similar systems.
"""
