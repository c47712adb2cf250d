"""Makes scikit-learn use int64 for labels, indices and counts, as it does on a 64-bit machine.

It declares these as `intp`, which has 32 bits in WebAssembly, while the sandbox's numpy returns int64 from
`argsort` and `unique`. The name occurs on too many lines for a patch. Shapes keep the C type `npy_intp`.
"""

from __future__ import annotations

import re
from pathlib import Path

SUFFIXES = {".py", ".pyx", ".pxd", ".pxi", ".tp"}
REPLACEMENTS = {
    r"\bnp\.intp\b": "np.int64",
    r'"intp"': '"int64"',
    r"\bdtype\(intp\)": "dtype(int)",
    r"\bNPY_INTP\b": "NPY_INT64",
    r"\bcnp\.(intp_t\b(?!\*)|npy_intp(?=\[:))": "cnp.int64_t",
    r"\bPy_ssize_t(?=\[:| intp_t\b)": "long long",
    r"\bintptr_t(?=\[:)": "long long",
    r"\bintp_t(?= \* PyArray_SHAPE)": "Py_ssize_t",
}
LIBSVM_REPLACEMENTS = {r"\bintp_t ?\*": "Py_ssize_t *"}
"""In the wrappers of libsvm, these are pointers to shapes and strides, which stay 32 bits wide."""


def widen_indices(package: Path) -> None:
    """Rewrite the Python and Cython sources of the package in place."""
    for path in package.rglob("*"):
        if path.suffix in SUFFIXES:
            before = after = path.read_text(encoding="utf-8")
            extra = LIBSVM_REPLACEMENTS if path.name.startswith("_libsvm") else {}
            for pattern, replacement in (REPLACEMENTS | extra).items():
                after = re.sub(pattern, replacement, after)
            if after != before:
                path.write_text(after, encoding="utf-8")


if __name__ == "__main__":
    widen_indices(Path("sklearn"))
