"""Writes the headers with the libraries' versions and features, as their `configure` script would."""

import re
from pathlib import Path

VALUES = {
    "VERSION": "1.1.45",
    "LIBXSLT_VERSION_NUMBER": "10145",
    "LIBEXSLT_VERSION": "0.8.25",
    "LIBEXSLT_VERSION_NUMBER": "825",
    "WITH_PROFILER": "1",
    **dict.fromkeys(("WITH_CRYPTO", "WITH_DEBUGGER", "WITH_MODULES", "WITH_TRIO", "WITH_XSLT_DEBUG"), "0"),
}

for template in Path().glob("*/*config.h.in"):
    text = template.read_text(encoding="utf-8")
    header = re.sub(r"@(\w+)@", lambda found: VALUES.get(found[1], ""), text)
    template.with_suffix("").write_text(header, encoding="utf-8")
