"""The measure for tests that bound the growth of a process's memory."""

from pathlib import Path


def anonymous_bytes(pid="self"):
    """Return a process's resident memory without the pages of files, which the kernel drops and reloads."""
    return int(Path(f"/proc/{pid}/status").read_text().partition("RssAnon:")[2].split()[0]) << 10
