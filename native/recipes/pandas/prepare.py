"""Makes pandas use int64 for indexers, codes and counts, as it does on a 64-bit machine.

pandas declares these as `intp`, which has 32 bits in WebAssembly, so arithmetic on them would wrap. The
sandbox's numpy also returns int64 from `argsort` and `nonzero`, which Cython's `intp_t` arrays would reject.
The name occurs on hundreds of lines, too many for a patch. `npy_intp`, the C type of shapes, stays as it is.
"""

from __future__ import annotations

import re
from pathlib import Path

SUFFIXES = {".py", ".pyx", ".pxd", ".in"}
REPLACEMENTS = {
    r"\bnp\.intp\b": "np.int64",
    r"""(?<=["'])intp(?=["'])""": "int64",
    r"\bintp_t\b": "int64_t",
    r"\bNPY_INTP\b": "NPY_INT64",
}


def widen_indices(package: Path) -> None:
    """Rewrite the Python and Cython sources of the package in place."""
    for path in package.rglob("*"):
        if path.suffix in SUFFIXES:
            before = after = path.read_text(encoding="utf-8")
            for pattern, replacement in REPLACEMENTS.items():
                after = re.sub(pattern, replacement, after)
            if after != before:
                path.write_text(after, encoding="utf-8")


if __name__ == "__main__":
    widen_indices(Path("pandas"))
