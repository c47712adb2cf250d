"""A fast encoding for the most common request to a new interpreter: run source code with default options.

The request is plain data like any other, but a fresh interpreter takes as long to parse it as to compile
several lines of source. The constant part of the request therefore comes last, so that the decoder can
compare that part instead of parsing it. Only the names of the granted functions follow it.
"""

from __future__ import annotations

from json.decoder import scanstring  # type: ignore[attr-defined]  # the stubs leave it out
from json.encoder import encode_basestring_ascii
from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.base.data_file_names import DATA_FILE_PREFIX

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = [
    "FILES_VARIABLE",
    "JOB_VARIABLE",
    "MAX_FILE_BYTES",
    "MAX_TRACEBACK_LENGTH",
    "MAX_VALUE_BYTES",
    "SNIPPET_FILENAME",
    "STDIN_PATH",
    "decode",
    "default_fields",
    "encode",
    "encode_persistent_request",
    "top_entry",
]

SNIPPET_FILENAME: Final = "<snippet>"
"""The name of a snippet in its tracebacks."""
MAX_VALUE_BYTES: Final = 4 << 20
"""The maximum size of a snippet's value, encoded as plain data."""
MAX_TRACEBACK_LENGTH: Final = 50_000
"""The maximum number of characters in the traceback of a reply."""
JOB_VARIABLE: Final = "WW_FAIL_ON_UNSTARTED_CALLS"
"""Set to "1" in the environment of a Python job, which never sees it (`guest/unstarted.py`)."""
FILES_VARIABLE: Final = "WW_NAMES_OF_FILES"
"""Lists the entries of `/` and `/tmp` that a run's `files` will create, one per line, so that the node can
choose its memory image (`wasm/python/import_inputs.py`). The run never sees it."""
MAX_FILE_BYTES: Final = 16 << 20
"""The maximum total size of a run's files."""
STDIN_PATH: Final = "/tmp/.snippet-stdin"  # noqa: S108 - in the sandbox
"""The path under which a session gives the host a snippet's input. An older node just creates the file."""

_REQUEST_PREFIX: Final = '{"token":"'
_REQUEST_SEPARATOR: Final = '","source":"'
_TOKEN_LENGTH: Final = 32
"""The length of the token that marks the reply."""


def default_fields() -> dict[str, Any]:
    """Return the default values for all fields of a request except the token and the source."""
    return {
        "name": SNIPPET_FILENAME,
        "values": {},
        "files": {},
        "max_files": MAX_FILE_BYTES,
        "max_value": MAX_VALUE_BYTES,
        "large_numbers": True,
        "granted": [],
        "capabilities": [],
    }


_DEFAULT_FIELDS: Final = default_fields()
_REQUEST_SUFFIX: Final = "," + plain_data.encode(_DEFAULT_FIELDS)[1:].decode().removesuffix("]}")
"""The text between the source and the names in "capabilities", which is the last field."""
_TOKEN_OFFSET: Final = len(_REQUEST_PREFIX)
_TOKEN_END_OFFSET: Final = _TOKEN_OFFSET + _TOKEN_LENGTH
_SOURCE_OFFSET: Final = _TOKEN_END_OFFSET + len(_REQUEST_SEPARATOR)
_PERSISTENT_REQUEST_PREFIX: Final = '{"source":"'
_PERSISTENT_REQUEST_SEPARATOR: Final = ',"name":"'
_PERSISTENT_REQUEST_SUFFIX: Final = ',"stdin":{"$bytes":""},"values":{},"files":{}}'


def encode_persistent_request(source: str, name: str) -> bytes:
    """Encode a request to run a snippet in a persistent interpreter, without stdin, values or files."""
    quote = encode_basestring_ascii
    return f'{{"source":{quote(source)},"name":{quote(name)}{_PERSISTENT_REQUEST_SUFFIX}'.encode()


def _decode_persistent_request(content: str) -> dict[str, Any] | None:
    if not content.startswith(_PERSISTENT_REQUEST_PREFIX):
        return None
    source, end = scanstring(content, len(_PERSISTENT_REQUEST_PREFIX))
    if not content.startswith(_PERSISTENT_REQUEST_SEPARATOR, end):
        return None
    name, end = scanstring(content, end + len(_PERSISTENT_REQUEST_SEPARATOR))
    if end != len(content) - len(_PERSISTENT_REQUEST_SUFFIX):
        return None
    return {"source": source, "name": name, "stdin": b"", "values": {}, "files": {}}


def encode(token: str, source: str, capabilities: Sequence[str] = ()) -> bytes:
    """Encode the first request to a new interpreter. `capabilities` names the granted objects."""
    quote = encode_basestring_ascii
    names = ",".join(map(quote, capabilities))
    return f'{_REQUEST_PREFIX}{token}","source":{quote(source)}{_REQUEST_SUFFIX}{names}]}}'.encode()


def decode(content: str) -> dict[str, Any] | None:
    """Decode a request that this module has encoded. Return None if it has a different format."""
    if content.endswith(_PERSISTENT_REQUEST_SUFFIX):
        return _decode_persistent_request(content)
    if not content.startswith(_REQUEST_SEPARATOR, _TOKEN_END_OFFSET):
        return None
    source, end = scanstring(content, _SOURCE_OFFSET)
    if not content.startswith(_REQUEST_SUFFIX, end):
        return None
    end += len(_REQUEST_SUFFIX)
    names = []
    while content.startswith('"', end):
        name, end = scanstring(content, end + 1)
        names.append(name)
        end += content.startswith(",", end)
    if content[end:] != "]}":
        return None
    token = content[_TOKEN_OFFSET:_TOKEN_END_OFFSET]
    return {"token": token, "source": source, **_DEFAULT_FIELDS, "capabilities": names}


def top_entry(path: str) -> str:
    """Return the entry of `/`, or else of `/tmp`, that contains one of a request's files, as in "tmp/in"."""
    parts = [each for each in path.removeprefix(DATA_FILE_PREFIX).split("/") if each not in ("", ".")]
    return "/".join(parts[: 2 if parts[:1] == ["tmp"] else 1])
