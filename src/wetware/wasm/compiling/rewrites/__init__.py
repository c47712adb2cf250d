"""The rewrites that are applied to a module before it is compiled.

`preparation.py` applies the usual ones, and has the version that invalidates cached code. `unrolling.py`
unrolls small loops, which then check for preemption less often. `output_buffering.py` buffers short writes in
the guest, and `refused_tables.py` reports a refused `table.grow`. `preemption_checks.py` is for subprocesses:
it makes a module reach a check soon.
"""
