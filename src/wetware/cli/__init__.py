"""The `ww` command, one file per command. Commands return results, which `render.py` prints."""
