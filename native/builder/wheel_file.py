"""Writes reproducible wheels.

Source: https://packaging.python.org/en/latest/specifications/binary-distribution-format/.
"""

from __future__ import annotations

import base64
import csv
import hashlib
import io
import re
import zipfile
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

EPOCH = (1980, 1, 1, 0, 0, 0)


def file_stem(name: str, version: str) -> str:
    """Return the start of a wheel's file name, which also names its `.dist-info` folder."""
    return f"{re.sub(r'[-_.]+', '_', name).lower()}-{version}"


def write_wheel(
    folder: Path, stem: str, tag: str, files: Mapping[str, bytes], info: Mapping[str, bytes]
) -> Path:
    """Write a wheel, and return its path.

    Args:
        folder: The folder for the wheel.
        stem: The result of `file_stem`.
        tag: The compatibility tag, like `py3-none-any`.
        files: The contents, by path.
        info: The files of the `.dist-info` folder, except for WHEEL and RECORD.
    """
    pure = str(tag.endswith("-any")).lower()
    wheel = f"Wheel-Version: 1.0\nGenerator: wetware\nRoot-Is-Purelib: {pure}\nTag: {tag}\n".encode()
    contents = dict(sorted(files.items()))
    contents |= {f"{stem}.dist-info/{name}": data for name, data in {**info, "WHEEL": wheel}.items()}
    record = io.StringIO()
    rows = csv.writer(record, lineterminator="\n")
    for name, data in contents.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        rows.writerow([name, f"sha256={digest}", len(data)])
    rows.writerow([f"{stem}.dist-info/RECORD", "", ""])
    contents[f"{stem}.dist-info/RECORD"] = record.getvalue().encode()
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / f"{stem}-{tag}.whl"
    partial = path.with_name(f".{path.name}.part")
    with zipfile.ZipFile(partial, "w") as archive:
        for name, data in contents.items():
            entry = zipfile.ZipInfo(name, EPOCH)
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    partial.replace(path)
    return path
