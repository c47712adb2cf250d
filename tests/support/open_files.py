"""The files that the test process has open."""

import contextlib
from pathlib import Path


def descriptors_below(directory):
    """Count the descriptors of a directory and its contents. The process's total depends on other threads."""
    count = 0
    for descriptor in Path("/proc/self/fd").glob("*"):
        with contextlib.suppress(FileNotFoundError):  # it has been closed since the listing
            count += descriptor.readlink().is_relative_to(directory)
    return count
