"""The requests of a host to `guest/snippets.py`, and a fast encoding for the most common ones.

A request is plain data like any other, but a fresh interpreter takes as long to parse it as to compile
several lines of source. The constant part of the request therefore comes last, so that the decoder can
compare that part instead of parsing it. Only the names of the granted functions, and flags, follow it.
"""

from __future__ import annotations

import struct
from json.decoder import scanstring  # type: ignore[attr-defined]  # the stubs leave it out
from json.encoder import encode_basestring_ascii
from typing import TYPE_CHECKING, Any, Final, Literal, TypedDict

from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.base.values import plain_data

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

__all__ = [
    "CALL_SOURCE",
    "CALL_VARIABLE",
    "FILES_VARIABLE",
    "FILE_HEADER",
    "JOB_VARIABLE",
    "MAX_FILE_BYTES",
    "MAX_TRACEBACK_LENGTH",
    "MAX_VALUE_BYTES",
    "NEW_WORK_MARK",
    "OLD_SWITCHES",
    "PLAIN_VARIABLE",
    "REFUSED_FOR_FILES",
    "REFUSED_FOR_MEMORY",
    "SNIPPET_FILENAME",
    "STDIN_PATH",
    "TYPED_SOURCE",
    "TYPED_VARIABLE",
    "VERSION",
    "VERSION_WITHOUT_UPLOADS",
    "VERSION_WITH_DEFAULT_TYPES",
    "Request",
    "UploadSizes",
    "decode",
    "default_fields",
    "encode",
    "encode_persistent_request",
    "encode_typed",
    "top_entry",
]

VERSION: Final = 4
"""Stated in a process's first request, and in the reply to an action. Releases up to 0.2.0 state none.
Version 2 has added `exit_code`, and version 3 `upload`."""
VERSION_WITH_DEFAULT_TYPES: Final = 4
"""The first version whose snippets have been typed by default."""
VERSION_WITHOUT_UPLOADS: Final = 2
"""The version of the interpreters that format 12 has saved."""
FILE_HEADER: Final = struct.Struct(">IQ")
"""The sizes of an uploaded file's name and content, which follow it."""
REFUSED_FOR_FILES: Final = "files"
REFUSED_FOR_MEMORY: Final = "memory"
"""An upload's refusal is the name of one of these two limits, or else a description."""
OLD_SWITCHES: Final = {"inline_figures": "__inline_figures__", "survive_exit": "__survive_exit__"}
"""The names in `values` with which those releases set these fields."""
SNIPPET_FILENAME: Final = "<snippet>"
"""The name of a snippet in its tracebacks."""
MAX_VALUE_BYTES: Final = 4 << 20
"""The maximum size of a snippet's value, encoded as plain data."""
MAX_TRACEBACK_LENGTH: Final = 50_000
"""The maximum number of characters in the traceback of a reply."""
JOB_VARIABLE: Final = "WW_FAIL_ON_UNSTARTED_CALLS"
"""Set to "1" in the environment of a Python job, which never sees it (`guest/unstarted.py`)."""
NEW_WORK_MARK: Final = "WW_TYPED_CALLS"
"""The variable that marks stored work as defined since 0.6. 0.5.0 refuses any new field or option."""
PLAIN_VARIABLE: Final = "WW_PLAIN_CALLS"
"""Set to "1" for a program that was stored before 0.6, which never sees it (`work/stored_spec.py`)."""
FILES_VARIABLE: Final = "WW_NAMES_OF_FILES"
"""Lists the entries of `/` and `/tmp` that a run's `files` will create, one per line, so that the node can
choose its memory image (`wasm/python/import_inputs.py`). The run never sees it."""
MAX_FILE_BYTES: Final = 16 << 20
"""The maximum total size of a run's files."""
STDIN_PATH: Final = "/tmp/.snippet-stdin"  # noqa: S108 - in the sandbox
"""The path under which a session gives the host a snippet's input."""
TYPED_VARIABLE: Final = "__typed_request__"
TYPED_SOURCE: Final = f"""del {TYPED_VARIABLE}
raise RuntimeError("`typed` needs an interpreter of wetware 0.4: upgrade the node, or use a new session")"""
"""The source of every typed request (`sandbox/typed_runs.py`). It must never change."""
CALL_VARIABLE: Final = "__call_request__"
CALL_SOURCE: Final = f"""del {CALL_VARIABLE}
raise RuntimeError("`call` needs an interpreter of wetware 0.4: upgrade the node, or use a new session")"""
"""The source of every call of a function (`sandbox/function_calls.py`). It must never change."""

_REQUEST_PREFIX: Final = '{"token":"'
_REQUEST_SEPARATOR: Final = '","source":"'
_TOKEN_LENGTH: Final = 32
"""The length of the token that marks the reply."""


class UploadSizes(TypedDict):
    """Describes the raw bytes that follow a request (`sandbox/uploads.py`)."""

    parts: Sequence[int]  # the size of each value
    files: int  # their number
    file_bytes: int  # with their headers and names


class Request(TypedDict, total=False):
    """A request to run source or an action. A process's first request also has its token and its grants.

    A flag is either true or absent.
    """

    source: str
    name: str
    stdin: bytes
    values: Mapping[str, object]
    typed_values: object  # in a session's first request: its `values` with their shape
    default_values: object  # the same, under a name that an interpreter before 0.6 ignores
    files: Mapping[str, bytes]
    upload: UploadSizes  # without an action, it has no reply, and a refusal ends the process
    uploaded: Sequence[str]  # the names of the files in the preceding upload
    old_switches: Sequence[str]  # the `values` that are only for a guest without a version
    is_typed: bool  # only from `decode`, which has already replaced `TYPED_SOURCE`
    quiet: bool  # the traceback is only in the reply
    step_environment: Mapping[str, str]  # variables that end with the snippet
    inline_figures: bool  # from now on, finish figures, log calls, and see the files as commands do
    survive_exit: bool  # `SystemExit` ends only the snippet; in a first request, this applies to all
    exit_code: bool  # likewise: a survived `SystemExit` is no exception, but gives the snippet its exit code
    keep_modules: bool  # in a first request: changed modules are not imported again
    has_default_types: bool  # only among a host's modes: this host has begun the session
    from_template: bool  # in a first request: an operator's template has chosen the packages and grants
    script: bool  # these three are described in `guest/script.py`
    may_await: bool
    fetch: Sequence[str]
    may_link: bool  # the snippet may pause, so that its host links new native modules (`guest/step_parts.py`)
    link_problem: str  # with the actions "continue" and "note_link": why the host has not linked them
    is_busy: bool  # that problem is temporary, such as running work
    is_compiling: bool  # instead of a problem: the host has stopped waiting for the compiler
    # An action runs instead of `source`.
    action: Literal[
        "prepare",
        "after_resume",
        "end_all",
        "wait_for_files",
        "upload",
        "continue",
        "check_link",
        "note_link",
    ]
    program: str  # with an action: the new `sys.argv`, and a working directory to create
    arguments: Sequence[str]
    directory: str  # without an action: the future working directory, for relative `files`
    creates_directory: bool  # whether that is created before `files`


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
_ENDINGS: Final[dict[str, Request]] = {
    "]}": {},
    '],"script":true}': {"script": True},
    '],"script":true,"may_await":true}': {"script": True, "may_await": True},
}
_TOKEN_OFFSET: Final = len(_REQUEST_PREFIX)
_TOKEN_END_OFFSET: Final = _TOKEN_OFFSET + _TOKEN_LENGTH
_SOURCE_OFFSET: Final = _TOKEN_END_OFFSET + len(_REQUEST_SEPARATOR)
_PERSISTENT_REQUEST_PREFIX: Final = '{"source":"'
_PERSISTENT_REQUEST_SEPARATOR: Final = ',"name":"'
_PERSISTENT_REQUEST_SUFFIX: Final = ',"stdin":{"$bytes":""},"values":{},"files":{}}'
_TYPED_PREFIX: Final = f'{{"values":{{"{TYPED_VARIABLE}":["'
_TYPED_SEPARATOR: Final = f',{{}}]}},"source":{encode_basestring_ascii(TYPED_SOURCE)},"files":{{}},'
"""The text around the real source of a typed request without values."""
_TYPED_NAME: Final = '"name":"'
_TYPED_RUN_FIELDS: Final = {
    name: each for name, each in _DEFAULT_FIELDS.items() if name not in ("values", "files")
}
_TYPED_RUN: Final = '",' + plain_data.encode(_TYPED_RUN_FIELDS)[1:].decode().removesuffix("]}")
"""The text between the token of such a single run and the names in "capabilities"."""


def encode_typed(source: str, *, name: str = "", token: str = "", capabilities: Sequence[str] = ()) -> bytes:
    """Encode a typed request without values: a session's has a `name`, and a single run's a `token`."""
    quote = encode_basestring_ascii
    rest = (
        f'"token":"{token}{_TYPED_RUN}{",".join(map(quote, capabilities))}]'
        if token
        else f'"name":{quote(name)}'
    )
    return f"{_TYPED_PREFIX}{quote(source)[1:]}{_TYPED_SEPARATOR}{rest}}}".encode()


def _decode_typed(content: str) -> dict[str, Any] | None:
    source, end = scanstring(content, len(_TYPED_PREFIX))
    if not content.startswith(_TYPED_SEPARATOR, end):
        return None
    end += len(_TYPED_SEPARATOR)
    if content.startswith(_TYPED_NAME, end):
        name, end = scanstring(content, end + len(_TYPED_NAME))
        request = {"source": source, "name": name, "values": {}, "files": {}, "is_typed": True}
        return request if content[end:] == "}" else None
    start = end + len('"token":"')
    if not content.startswith(_TYPED_RUN, start + _TOKEN_LENGTH):
        return None
    names, end = _decode_names(content, start + _TOKEN_LENGTH + len(_TYPED_RUN))
    token = content[start : start + _TOKEN_LENGTH]
    request = {"token": token, "source": source, **_DEFAULT_FIELDS, "capabilities": names, "is_typed": True}
    return request if content[end:] == "]}" else None


def _decode_names(content: str, end: int) -> tuple[list[str], int]:
    names = []
    while content.startswith('"', end):
        name, end = scanstring(content, end + 1)
        names.append(name)
        end += content.startswith(",", end)
    return names, end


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


def encode(token: str, source: str, capabilities: Sequence[str] = (), flags: Collection[str] = ()) -> bytes:
    """Encode a single run without values, given the names of its granted objects and of its true fields."""
    quote = encode_basestring_ascii
    names = ",".join(map(quote, capabilities))
    ending = ',"' + '":true,"'.join(flags) + '":true' if flags else ""
    return f'{_REQUEST_PREFIX}{token}","source":{quote(source)}{_REQUEST_SUFFIX}{names}]{ending}}}'.encode()


def decode(content: str) -> dict[str, Any] | None:
    """Decode a request that this module has encoded. Return None if it has a different format."""
    if content.startswith(_TYPED_PREFIX):
        return _decode_typed(content)
    if content.endswith(_PERSISTENT_REQUEST_SUFFIX):
        return _decode_persistent_request(content)
    if not content.startswith(_REQUEST_SEPARATOR, _TOKEN_END_OFFSET):
        return None
    source, end = scanstring(content, _SOURCE_OFFSET)
    if not content.startswith(_REQUEST_SUFFIX, end):
        return None
    names, end = _decode_names(content, end + len(_REQUEST_SUFFIX))
    if (flags := _ENDINGS.get(content[end:])) is None:
        return None
    token = content[_TOKEN_OFFSET:_TOKEN_END_OFFSET]
    return {"token": token, "source": source, **_DEFAULT_FIELDS, "capabilities": names, **flags}


def top_entry(path: str) -> str:
    """Return the entry of `/`, or else of `/tmp`, that contains one of a request's files, as in "tmp/in"."""
    parts = [each for each in path.removeprefix(DATA_FILE_PREFIX).split("/") if each not in ("", ".")]
    return "/".join(parts[: 2 if parts[:1] == ["tmp"] else 1])
