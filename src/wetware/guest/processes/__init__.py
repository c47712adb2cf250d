"""Subprocesses for Python guests: the functions of `os` behind `subprocess`, and the `python` command."""
