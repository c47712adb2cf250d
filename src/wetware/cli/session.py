"""`ww session`: manage saved Python sessions."""

from __future__ import annotations

import contextlib
import stat
import time
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.base.units import format_size
from wetware.cli.app import LazyGroup, json_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.removal import Removal
from wetware.cli.results import Block, Fields, SilentResult, Table, Text

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from wetware.sandbox.snapshots.session_index import SessionEntry, SessionIndex
    from wetware.services.blobs.store import BlobStore
    from wetware.wasm.files.saved_files import SavedFiles
    from wetware.wasm.python.session_format import SessionDescription

__all__ = [
    "ExportResult",
    "NamedSession",
    "RemovedSessions",
    "SessionDetails",
    "SessionList",
    "export",
    "fork",
    "import_",
    "ls",
    "rm",
    "session",
    "show",
]


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "ls": ("wetware.cli.session", "ls", "List the saved sessions."),
        "show": ("wetware.cli.session", "show", "Show the details of a saved session."),
        "fork": (
            "wetware.cli.session",
            "fork",
            "Copy a saved session under a new name.",
        ),
        "rm": ("wetware.cli.session", "rm", "Remove saved sessions."),
        "export": ("wetware.cli.session", "export", "Write a saved session to a file."),
        "import": ("wetware.cli.session", "import_", "Import a session from a file."),
    }


@click.group(cls=_Commands, epilog="Example: ww session ls")
def session() -> None:
    """Manage the Python sessions that your nodes have saved.

    SESSION is the name that a session was saved under (`node.interpreter(keep=NAME)`), or its CID.
    """


blobs_option = click.option(
    "--blobs",
    metavar="DIR",
    type=click.Path(path_type=Path, file_okay=False),
    help="The node's blob directory; by default the one in your data directory.",
)


def _store(blobs: Path | None) -> BlobStore:
    from wetware.cluster.keys.key_paths import data_path
    from wetware.services.blobs.store import BlobStore

    return BlobStore(blobs or data_path() / "blobs")


@contextlib.contextmanager
def _saved_sessions(blobs: Path | None) -> Iterator[SessionIndex]:
    """Yield the store of saved sessions. An unknown session name becomes a "not found" command error."""
    from wetware.sandbox.snapshots.session_index import NoSessionError, SessionIndex

    try:
        yield SessionIndex(_store(blobs))
    except NoSessionError as error:
        raise CommandError(
            str(error), exit_code=ExitCode.NOT_FOUND, hint="`ww session ls` lists them"
        ) from None


def _session_fields(found: SessionEntry) -> dict[str, object]:
    return {
        "name": found.name,
        "cid": str(found.cid),
        "size": found.size,
        "saved": found.saved,
        "expires": found.expires or None,
    }


def _format_time(moment: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(moment))


@dataclass(frozen=True, slots=True)
class SessionList:
    """The saved sessions."""

    rows: Sequence[SessionEntry]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if the list is empty."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the table, newest first."""
        rows = [(row.name, format_size(row.size), _format_time(row.saved), str(row.cid)) for row in self.rows]
        return [Table("sessions", ("name", "size", "saved", "cid"), rows)]

    def to_json(self) -> dict[str, object]:
        """Return the list of saved sessions as JSON."""
        return {"sessions": [_session_fields(row) for row in self.rows]}


@click.command(short_help="List the saved sessions.", epilog="Example: ww session ls")
@blobs_option
@json_option
def ls(*, blobs: Path | None) -> SessionList:
    """List your saved sessions. Data shared between sessions is included in each session's size."""
    with _saved_sessions(blobs) as kept:
        return SessionList(kept.all())


@dataclass(frozen=True, slots=True)
class SessionDetails:
    """The result of `ww session show`: a saved session, and details such as its memory and files."""

    session: SessionEntry
    description: SessionDescription
    paths: Sequence[str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0: the session exists."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the session's details, one field per line."""
        found = self.description
        return [
            Fields(
                [
                    ("name", self.session.name),
                    ("cid", str(self.session.cid)),
                    ("saved", _format_time(self.session.saved)),
                    ("expires", _format_time(self.session.expires) if self.session.expires else "never"),
                    ("memory", f"{format_size(found.memory)} of {format_size(found.limits.memory)}"),
                    ("cpu", f"{found.cpu_ns / 1e9:.1f} s"),
                    ("files", "\n".join(self.paths) or "none"),
                ]
            )
        ]

    def to_json(self) -> dict[str, object]:
        """Return the fields, with sizes in bytes and times in seconds."""
        found = self.description
        return {
            **_session_fields(self.session),
            "memory": found.memory,
            "max_memory": found.limits.memory,
            "cpu": found.cpu_ns / 1e9,
            "files": self.paths,
        }


@click.command(short_help="Show the details of a saved session.", epilog="Example: ww session show ada")
@click.argument("session")
@blobs_option
@json_option
def show(*, session: str, blobs: Path | None) -> SessionDetails:
    """Show the memory, CPU time and files of SESSION."""
    from wetware.sandbox.snapshots.session_files import SessionFiles

    with _saved_sessions(blobs) as kept:
        found = kept.find(session)
        files = SessionFiles(_store(blobs), found.cid)
        description = files.describe()
        return SessionDetails(found, description, _paths_of(files.saved_files(description)))


def _paths_of(files: SavedFiles) -> list[str]:
    """Return the paths of all but the folders. Renaming can nest those without limit, so they are cut."""
    from wetware.wasm.files.file_types import MAX_PATH_BYTES
    from wetware.wasm.files.saved_files import ROOT, TMP, UNLINKED

    paths, folders = [], {ROOT: "", TMP: "tmp/", UNLINKED: "tmp/"}
    for each in files.walk():
        path = folders[each.folder] + each.name
        if stat.S_ISDIR(each.mode):
            folders[each.inode] = f"{path[:MAX_PATH_BYTES]}…/" if path[MAX_PATH_BYTES:] else f"{path}/"
        else:
            paths.append(path)
    return paths


@dataclass(frozen=True, slots=True)
class NamedSession:
    """A session that was saved under a new name."""

    name: str
    cid: str
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0: the session is saved."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the session's new name."""
        return [Text(self.name)]

    def to_json(self) -> dict[str, object]:
        """Return the name and the CID."""
        return {"name": self.name, "cid": self.cid}


@click.command(short_help="Copy a saved session under a new name.", epilog="Example: ww session fork ada eve")
@click.argument("session")
@click.argument("name")
@blobs_option
@json_option
def fork(*, session: str, name: str, blobs: Path | None) -> NamedSession:
    """Copy SESSION to a new session called NAME. The two then evolve independently."""
    with _saved_sessions(blobs) as kept:
        found = kept.find(session)
        kept.put(found.cid, name, found.expires, new=True, forked=True)
        return NamedSession(name, str(found.cid))


class RemovedSessions(Removal):
    """The sessions that were removed, and the names that were not found."""

    JSON_KEY = "removed"


@click.command(short_help="Remove saved sessions.", epilog="Example: ww session rm ada")
@click.argument("sessions", metavar="SESSION...", nargs=-1, required=True)
@blobs_option
@json_option
def rm(*, sessions: tuple[str, ...], blobs: Path | None) -> RemovedSessions:
    """Remove saved sessions. The exit code is 127 if any does not exist; the others are still removed."""
    from wetware.sandbox.snapshots.session_index import NoSessionError

    done: list[str] = []
    missing: list[str] = []
    with _saved_sessions(blobs) as kept:
        for name in sessions:
            try:
                kept.remove(name)
                done.append(name)
            except NoSessionError:
                missing.append(name)
    return RemovedSessions(done, missing)


@dataclass(frozen=True, slots=True)
class ExportResult(SilentResult):
    """A session that was written to a file."""

    name: str
    path: str

    def to_json(self) -> dict[str, object]:
        """Return the session's name and the file's path."""
        return {"name": self.name, "path": self.path}


@click.command(
    short_help="Write a saved session to a file.", epilog="Example: ww session export ada ada.session"
)
@click.argument("session")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@blobs_option
@json_option
def export(*, session: str, file: Path, blobs: Path | None) -> ExportResult:
    """Write SESSION and its interpreter to FILE, which must not exist."""
    from wetware.sandbox.snapshots.session_files import SessionFiles

    with _saved_sessions(blobs) as kept:
        found = kept.find(session)
        try:
            SessionFiles(_store(blobs), found.cid).write_archive(file)
        except OSError as error:
            raise CommandError(f"cannot write {file}: {error.strerror}") from None
        return ExportResult(found.name, str(file))


@click.command(
    "import", short_help="Import a session from a file.", epilog="Example: ww session import ada.session ada"
)
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.argument("name", default="")
@blobs_option
@json_option
def import_(*, file: Path, name: str, blobs: Path | None) -> NamedSession:
    """Import a FILE written by `ww session export`, and save it as NAME (by default, its CID)."""
    from wetware.sandbox.snapshots.session_files import read_archive

    if not file.exists():
        raise CommandError(f"there is no file {file}", exit_code=ExitCode.NOT_FOUND)
    with _saved_sessions(blobs) as kept:
        cid = read_archive(_store(blobs), file)
        kept.put(cid, name, new=bool(name))
        return NamedSession(name or str(cid), str(cid))
