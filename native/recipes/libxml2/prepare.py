"""Writes the header with the library's version and features, as its `configure` script would."""

import re
from pathlib import Path

DISABLED = ("WITH_HTTP", "WITH_ICU", "WITH_MODULES", "WITH_THREAD_ALLOC")

version = Path("VERSION").read_text(encoding="utf-8").strip()
values = {
    "VERSION": version,
    "LIBXML_VERSION_NUMBER": "{}{:02}{:02}".format(*map(int, version.split("."))),
    "LIBXML_VERSION_EXTRA": "",
    "MODULE_EXTENSION": ".so",
    **dict.fromkeys(DISABLED, "0"),
}
template = Path("include/libxml/xmlversion.h.in")
header = re.sub(r"@(\w+)@", lambda found: values.get(found[1], "1"), template.read_text(encoding="utf-8"))
template.with_suffix("").write_text(header, encoding="utf-8")
