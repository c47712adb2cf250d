"""The performance study behind `ww bench`.

The scripts in the repository's `benchmarks/` reuse it to compare wetware with similar systems.

`study.py` runs the parts, which are `native.py`, `busy.py`, `contention.py` and `guard.py`. Each returns the
tables and charts of `results.py`, which `page.py` renders. The guard compares machine-independent counts with
the committed ones, to detect regressions.
"""
