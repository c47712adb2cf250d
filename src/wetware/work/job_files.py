"""The format of the blob with a job's own files.

    {NAME: CONTENT}      files that the account added
    [{NAME: CONTENT}]    files that a program added through a queue capability, which are only data

The mark is in the blob, because `retry` keeps nothing of the files but the blob's CID.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.base.steps import Steps, in_steps
from wetware.base.values.plain_steps import decoding
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping


__all__ = ["decode_job_files", "storable_job_files"]


def storable_job_files(files: Mapping[str, bytes], *, data_only: bool) -> object:
    """Return the content of the blob, as plain data."""
    return [files] if data_only else files


async def decode_job_files(content: bytes, account: str) -> dict[str, object]:
    """Return the files in a blob, as `run` takes them. Raises `LocalError`."""
    match await in_steps(decoding(content), len(content), None, account):
        case dict(files):
            return files
        case [dict(files)]:
            return await in_steps(_marking_as_data(files), len(content), None, account)
    raise LocalError("the stored files of the job are damaged: remove the job, and add it again")


def _marking_as_data(files: Mapping[str, object]) -> Steps[dict[str, object]]:
    marked = {}
    for name, content in files.items():
        marked[f"{DATA_FILE_PREFIX}{name}"] = content
        yield 1
    return marked
