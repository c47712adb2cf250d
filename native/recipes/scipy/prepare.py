"""Replaces `intp` with int64 in the modules that return such arrays, as they would on a 64-bit machine.

Elsewhere scipy keeps the 32-bit `intp`, because its C and C++ code shares these arrays.
"""

from __future__ import annotations

import re
from pathlib import Path

FILES = (
    "io/_mmio.py",
    "signal/_peak_finding.py",
    "signal/_peak_finding_utils.pyx",
    "stats/_crosstab.py",
    "stats/_stats_mstats_common.py",
)

if __name__ == "__main__":
    for name in FILES:
        path = Path("scipy", name)
        text = re.sub(r"(?<=np\.)intp|(?<=')intp(?=')", "int64", path.read_text(encoding="utf-8"))
        path.write_text(text, encoding="utf-8")
