"""Copies musl's code for time zones from zig, without the includes of musl's internal headers."""

import re
import sys
from pathlib import Path

source = next(Path(sys.prefix).glob("lib/python3*/site-packages/ziglang/lib/libc/musl/src/time/__tz.c"))
text = re.sub(r'(?m)^#include ".*"$', "", source.read_text(encoding="utf-8"))
Path("musl_time_zones.h").write_text(text, encoding="utf-8")
