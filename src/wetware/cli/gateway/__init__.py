"""`ww gateway`, and the commands for its tokens and templates.

`serve.py` is `ww gateway`, and `plan.py` describes what it runs. With `--processes`, `supervisor.py` runs
several instances of `process.py`. `token.py`, `template.py` and `sandbox.py` have the commands of their
names, and `sandbox_use.py` has `ww sandbox create`, `exec`, `cp` and `forward`.
"""
