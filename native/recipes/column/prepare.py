"""Generates the header that the makefile would."""

from pathlib import Path

template = Path("libsmartcols/src/libsmartcols.h.in").read_bytes()
Path("libsmartcols.h").write_bytes(template.replace(b"@LIBSMARTCOLS_VERSION@", b"2.38.1"))
