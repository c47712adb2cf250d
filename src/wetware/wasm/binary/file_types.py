"""Recognises common non-WebAssembly files by their first bytes, and gives advice for each."""

from __future__ import annotations

import re
from typing import Final

__all__ = ["SNIFF_BYTES", "describe_file_type", "may_be_python"]

SNIFF_BYTES: Final = 4096
"""The number of leading bytes that are examined."""

_NATIVE_ADVICE: Final = "compile it with a target such as wasm32-wasip1"
_DESCRIPTIONS_BY_MAGIC: Final = (
    (b"\x7fELF", f"a native Linux program; {_NATIVE_ADVICE}"),
    (b"\xcf\xfa\xed\xfe", f"a native macOS program; {_NATIVE_ADVICE}"),
    (b"MZ", f"a native Windows program; {_NATIVE_ADVICE}"),
    (b"!<arch>", "a static library (an archive of object files); build the program that uses it"),
    (b"\x1f\x8b", "gzip data; decompress it first"),
    (b"PK\x03\x04", "a zip archive; unpack it first"),
    (b"\xfd7zXZ", "xz data; decompress it first"),
    (b"(\xb5/\xfd", "zstd data; decompress it first"),
    (b"BC\xc0\xde", "LLVM bitcode; link it with a target such as wasm32-wasip1"),
    (b"version https://git-lfs", "a Git LFS pointer; `git lfs pull` fetches the program itself"),
)
_PYTHON_DESCRIPTION: Final = "Python source; give it a name that ends in .py"
_TEXT_DESCRIPTION: Final = "text; give a WebAssembly program, or a Python program whose name ends in .py"
_DESCRIPTIONS_BY_PATTERN: Final = (
    (
        r"\A\s*<(!doctype|html|\?xml)",
        "a web page; the download probably failed: check the URL and fetch it again",
    ),
    (r"\A#!.*python", _PYTHON_DESCRIPTION),
    (r"\A#!", "a script; give a WebAssembly program, or a Python program"),
    (r"^\s*#\s*include\s*[<\"]|^(int|void) main\s*\(", "C source; compile it with `ww build`"),
    (r"^package \w+\s*$", "Go source; compile it with `ww build`"),
    (r"^(pub )?fn \w+\(|^use \w+::", "Rust source; build it with cargo build --target wasm32-wasip1"),
    (
        r"^(from [\w.]+ )?import [\w.]+( as \w+)?|^(async )?def \w+\(|^print\(|^if __name__ ==",
        _PYTHON_DESCRIPTION,
    ),
)


def describe_file_type(head: bytes) -> str | None:
    """Identify a non-WebAssembly file from its first bytes, and return a description with advice.

    Return None if the file type is unknown.
    """
    for magic, what in _DESCRIPTIONS_BY_MAGIC:
        if head.startswith(magic):
            return what
    try:
        text = head.decode()
    except UnicodeDecodeError as error:
        if error.start < len(head) - 3:  # not just truncated in the middle of a character
            return None
        text = head[: error.start].decode()
    for pattern, what in _DESCRIPTIONS_BY_PATTERN:
        if re.search(pattern, text, re.IGNORECASE | re.MULTILINE):
            return what
    if text and (text.isprintable() or not re.search(r"[^\t\r\n\f\x1b -~\u0080-\U0010ffff]", text)):
        return _TEXT_DESCRIPTION
    return None


def may_be_python(head: bytes) -> bool:
    """Return whether a file that starts with these bytes could be a Python program."""
    return describe_file_type(head) in {_PYTHON_DESCRIPTION, _TEXT_DESCRIPTION}
