"""Lets snippets that were written for a notebook run unchanged (docs/reference/notebooks.md).

`translation.py` rewrites a cell's magics and shell lines into calls of `magics.py`, and `commands.py` runs
the shell lines. `ipython_display.py` is `IPython.display`, and `changed_modules.py` reloads edited modules.
"""
