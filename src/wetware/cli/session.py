"""`ww session`: saved sessions of snippets."""

from __future__ import annotations

import contextlib
import time
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Literal

import click

from wetware.base.units import format_size
from wetware.cli.app import LazyGroup, json_option
from wetware.cli.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.cli.removal import Removal
from wetware.cli.results import Block, Fields, Silent, Table, Text

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from wetware.sandbox.snapshots.kept_sessions import KeptSession, KeptSessions
    from wetware.services.blobs.store import BlobStore
    from wetware.wasm.python.session_format import Description

__all__ = [
    "Copied",
    "Listed",
    "Named",
    "Removed",
    "Shown",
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
        "show": ("wetware.cli.session", "show", "Show what a saved session has."),
        "fork": (
            "wetware.cli.session",
            "fork",
            "Give a saved session a second name, to go on from it twice.",
        ),
        "rm": ("wetware.cli.session", "rm", "Remove saved sessions."),
        "export": ("wetware.cli.session", "export", "Write a saved session to a file."),
        "import": ("wetware.cli.session", "import_", "Keep a session from such a file."),
    }


@click.group(cls=_Commands, epilog="Example: ww session ls")
def session() -> None:
    """Saved sessions of snippets, as the nodes of this user keep them.

    A SESSION is the name under which one is kept (`node.interpreter(keep=NAME)`), or its CID.
    """


blobs_option = click.option(
    "--blobs",
    metavar="DIR",
    type=click.Path(path_type=Path, file_okay=False),
    help="Where the node keeps its blobs, if not in your data directory.",
)


def _store(blobs: Path | None) -> BlobStore:
    from wetware.cluster.keys.key_paths import data_path
    from wetware.services.blobs.store import BlobStore

    return BlobStore(blobs or data_path() / "blobs")


@contextlib.contextmanager
def _kept(blobs: Path | None) -> Iterator[KeptSessions]:
    """The saved sessions; a name that none has is told as every such mistake is."""
    from wetware.sandbox.snapshots.kept_sessions import KeptSessions, NoSessionError

    try:
        yield KeptSessions(_store(blobs))
    except NoSessionError as error:
        raise CommandError(
            str(error), exit_code=ExitCode.NOT_FOUND, hint="`ww session ls` lists them"
        ) from None


def _row(found: KeptSession) -> dict[str, object]:
    return {
        "name": found.name,
        "cid": str(found.cid),
        "size": found.size,
        "saved": found.saved,
        "expires": found.expires or None,
    }


def _when(moment: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(moment))


@dataclass(frozen=True, slots=True)
class Listed:
    """The saved sessions."""

    rows: Sequence[KeptSession]
    stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0, also for an empty list."""
        return ExitCode.OK

    def blocks(self) -> Sequence[Block]:
        """Return the table, with the latest session on top."""
        rows = [(row.name, format_size(row.size), _when(row.saved), str(row.cid)) for row in self.rows]
        return [Table("sessions", ("name", "size", "saved", "cid"), rows)]

    def to_json(self) -> dict[str, object]:
        """Return the rows."""
        return {"sessions": [_row(row) for row in self.rows]}


@click.command(short_help="List the saved sessions.", epilog="Example: ww session ls")
@blobs_option
@json_option
def ls(*, blobs: Path | None) -> Listed:
    """List the saved sessions of this user. What they share is counted with each of them."""
    with _kept(blobs) as kept:
        return Listed(kept.all())


@dataclass(frozen=True, slots=True)
class Shown:
    """One saved session, with its description."""

    session: KeptSession
    description: Description
    stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0: there is one."""
        return ExitCode.OK

    def blocks(self) -> Sequence[Block]:
        """Return the fields, a line each."""
        found, files = self.description, [file for file in self.description.files if file.content is not None]
        return [
            Fields(
                [
                    ("name", self.session.name),
                    ("cid", str(self.session.cid)),
                    ("saved", _when(self.session.saved)),
                    ("expires", _when(self.session.expires) if self.session.expires else "never"),
                    ("memory", f"{format_size(found.memory)} of {format_size(found.limits.memory)}"),
                    ("cpu", f"{found.cpu_ns / 1e9:.1f} s"),
                    ("files", "\n".join(file.path for file in files) or "none"),
                ]
            )
        ]

    def to_json(self) -> dict[str, object]:
        """Return the same, in bytes and seconds."""
        found = self.description
        return {
            **_row(self.session),
            "memory": found.memory,
            "max_memory": found.limits.memory,
            "cpu": found.cpu_ns / 1e9,
            "files": [file.path for file in found.files if file.content is not None],
        }


@click.command(short_help="Show what a saved session has.", epilog="Example: ww session show ada")
@click.argument("session")
@blobs_option
@json_option
def show(*, session: str, blobs: Path | None) -> Shown:
    """Show the memory, the processor time and the files of SESSION."""
    from wetware.sandbox.snapshots.session_files import SessionFiles

    with _kept(blobs) as kept:
        found = kept.find(session)
        return Shown(found, SessionFiles(_store(blobs), found.cid).describe())


@dataclass(frozen=True, slots=True)
class Named:
    """A session that got a name."""

    name: str
    cid: str
    stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0: it is kept."""
        return ExitCode.OK

    def blocks(self) -> Sequence[Block]:
        """Return the name."""
        return [Text(self.name)]

    def to_json(self) -> dict[str, object]:
        """Return the name and the CID."""
        return {"name": self.name, "cid": self.cid}


@click.command(short_help="Give a saved session a second name.", epilog="Example: ww session fork ada eve")
@click.argument("session")
@click.argument("name")
@blobs_option
@json_option
def fork(*, session: str, name: str, blobs: Path | None) -> Named:
    """Keep SESSION under NAME, too: what goes on under one of the names changes nothing under the other."""
    with _kept(blobs) as kept:
        found = kept.find(session)
        kept.put(found.cid, name, found.expires, new=True, forked=True)
        return Named(name, str(found.cid))


class Removed(Removal):
    """The sessions that were removed, and the names that none had."""

    KEY = "removed"


@click.command(short_help="Remove saved sessions.", epilog="Example: ww session rm ada")
@click.argument("sessions", metavar="SESSION...", nargs=-1, required=True)
@blobs_option
@json_option
def rm(*, sessions: tuple[str, ...], blobs: Path | None) -> Removed:
    """Remove saved sessions. The exit code is 127 where there is none of a name; the others are removed."""
    from wetware.sandbox.snapshots.kept_sessions import NoSessionError

    done: list[str] = []
    missing: list[str] = []
    with _kept(blobs) as kept:
        for name in sessions:
            try:
                kept.remove(name)
                done.append(name)
            except NoSessionError:
                missing.append(name)
    return Removed(done, missing)


@dataclass(frozen=True, slots=True)
class Copied(Silent):
    """A session that was written to a file."""

    name: str
    path: str

    def to_json(self) -> dict[str, object]:
        """Return both."""
        return {"name": self.name, "path": self.path}


@click.command(
    short_help="Write a saved session to a file.", epilog="Example: ww session export ada ada.session"
)
@click.argument("session")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@blobs_option
@json_option
def export(*, session: str, file: Path, blobs: Path | None) -> Copied:
    """Write SESSION to FILE, where nothing may be yet, with the interpreter that it runs in."""
    from wetware.sandbox.snapshots.session_files import SessionFiles

    with _kept(blobs) as kept:
        found = kept.find(session)
        try:
            SessionFiles(_store(blobs), found.cid).write_archive(file)
        except OSError as error:
            raise CommandError(f"cannot write {file}: {error.strerror}") from None
        return Copied(found.name, str(file))


@click.command(
    "import", short_help="Keep a session from a file.", epilog="Example: ww session import ada.session ada"
)
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.argument("name", default="")
@blobs_option
@json_option
def import_(*, file: Path, name: str, blobs: Path | None) -> Named:
    """Keep the session in FILE, which `ww session export` has written, under NAME; by default, its CID."""
    from wetware.sandbox.snapshots.session_files import read_archive

    if not file.exists():
        raise CommandError(f"there is no file {file}", exit_code=ExitCode.NOT_FOUND)
    with _kept(blobs) as kept:
        cid = read_archive(_store(blobs), file)
        kept.put(cid, name, new=bool(name))
        return Named(name or str(cid), str(cid))
