"""Builds the regex wheel, which nltk needs, for the sandbox from its source archive.

python native/regex_wheel.py [FOLDER]          # writes the wheel into FOLDER, by default dist/data
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from source_wheels import COMPILER, Tools, fetch_source, make, pack, run, say

if TYPE_CHECKING:
    from pathlib import Path

VERSION = "2026.12.10"


def build(scratch: Path, into: Path) -> Path:
    """Build the wheel, and return its path."""
    tools = Tools(scratch)
    say(f"compiling regex {VERSION}")
    source = fetch_source("regex", VERSION, tools.pip, scratch / "sources")
    run(*tools.pip, "install", "ziglang==0.17.1", "setuptools>=78")
    compiler = f"{tools.python} {COMPILER} cc"
    environment = {"CC": compiler, "LDSHARED": f"{compiler} -shared", "CFLAGS": "-msimd128 -O2 -g0 -w"}
    built = scratch / "built"
    run(
        *(tools.python, "setup.py", "build", "--build-lib", built),
        cwd=source,
        **tools.environment,
        **environment,
    )
    return pack("regex", VERSION, built, (source / "PKG-INFO").read_bytes(), into)


if __name__ == "__main__":
    make(build)
