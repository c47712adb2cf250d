"""The measure for tests that bound the growth of a process's memory."""

from pathlib import Path


def anonymous_bytes():
    """Return this process's resident memory without file pages, which the kernel drops and reloads."""
    return int(Path("/proc/self/status").read_text().partition("RssAnon:")[2].split()[0]) << 10
