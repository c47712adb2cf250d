"""`ww kv backup` and `ww kv restore`."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.base.system.private_paths import scratch_folder
from wetware.cli.app import JSON_FLAG_KEY, json_option
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.exit_codes import ExitCode
from wetware.cli.progress import Progress
from wetware.cli.results import Block, Text
from wetware.cli.streams import write_and_flush

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from wetware.kv.backup.file import Summary

__all__ = ["BackupResult", "backup", "restore"]


@dataclass(frozen=True, slots=True)
class BackupResult:
    """The result of a backup or a restore. `version` is the store's version when the operation ended."""

    action: str
    file: Path
    summary: Summary
    version: int
    warnings: Sequence[str] = ()
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, because a failed backup or restore raises an error instead."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a summary of the backup's contents, and a list of any missing blobs."""
        summary = self.summary
        content = f"{summary.keys} keys and {summary.blobs} blobs as of {summary.time}"
        return [
            Text(f"{self.action} {self.file}: {content}; store version {self.version}"),
            *(Text(f"missing blob: {cid}") for cid in summary.missing_blobs),
            *(Text(f"warning: {warning}") for warning in self.warnings),
        ]

    def to_json(self) -> dict[str, object]:
        """Return the file's name and summary, and the store's version."""
        outcome = {"version": self.version, "warnings": list(self.warnings)}
        return {"file": str(self.file), **asdict(self.summary), **outcome}


@contextlib.contextmanager
def _progress(action: str) -> Iterator[Callable[[str, int, int], None]]:
    with (
        Progress("verifying the backup") as verified,
        Progress(action, unit="keys") as keys,
        Progress(action, unit="blobs") as blobs,
    ):
        lines = {"bytes": verified, "keys": keys, "blobs": blobs}
        yield lambda unit, done, total: lines[unit](done, total)


@click.command(
    short_help="Save the store and its blobs to a file.", epilog="Example: ww kv backup store.backup"
)
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True, path_type=Path))
@click.option("--allow-missing-blobs", is_flag=True, help="Succeed even if referenced blobs are missing.")
@client_options
@json_option
def backup(*, file: Path, allow_missing_blobs: bool, **options: Any) -> BackupResult:
    """Write a consistent copy of the running store, including the blobs that it references, to FILE.

    An existing FILE is replaced once the new backup is complete. If FILE is -, the backup goes to stdout.
    Needs the grant `backup`.
    """
    from wetware.kv.backup.client import backup_capability_of, take_backup

    to_stdout = str(file) == "-"
    if to_stdout and (sys.stdout.isatty() or click.get_current_context().meta.get(JSON_FLAG_KEY)):
        raise click.UsageError(
            "cannot write the backup to stdout if stdout is a terminal or --json is given: "
            "redirect stdout to a file or a pipe, and omit --json"
        )

    async def run() -> Summary:
        async with cluster_connection(**options) as client:
            backups = backup_capability_of(client.session)
            return await take_backup(backups, target, allow_missing=allow_missing_blobs, report=report)

    with _progress("backing up") as report, contextlib.ExitStack() as stack:
        # The writer seeks, and a failed backup must not leave a part of itself in the pipe.
        target = Path(stack.enter_context(scratch_folder())) / "backup" if to_stdout else file
        summary = asyncio.run(run())
        if to_stdout:
            with target.open("rb") as written:
                while chunk := written.read(1 << 20):
                    write_and_flush(sys.stdout.buffer, chunk)
    return BackupResult(
        "wrote", file, summary, summary.revision, summary.warnings(), "stderr" if to_stdout else "stdout"
    )


@click.command(short_help="Start a new store from a backup.", epilog="Example: ww kv restore store.backup")
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True, path_type=Path))
@click.option(
    "--skip-versions",
    type=click.IntRange(1, 1 << 52),
    metavar="N",
    help="Skip N versions, to exceed any that the old store issued after the backup. By default, "
    "versions continue at the time in microseconds, and skip at least a billion.",
)
@client_options
@json_option
def restore(*, file: Path, skip_versions: int | None, **options: Any) -> BackupResult:
    """Restore FILE into the cluster's store, which must be empty. The backup can be from any engine.

    Keys keep their versions, and later writes get higher versions and fencing tokens. If FILE is -, the
    backup is read from stdin. Needs the grant `backup`.
    """
    from wetware.kv.backup.client import backup_capability_of, open_backup, restore_backup

    warnings: list[str] = []

    async def run() -> int:
        async with cluster_connection(**options) as client:
            backups = backup_capability_of(client.session)
            return await restore_backup(
                backups,
                reader,
                gap=skip_versions,
                report=report,
                warn=warnings.append,
                account=str(client.key.peer),
            )

    source = Path("/dev/stdin") if str(file) == "-" else file
    with _progress("restoring") as report, open_backup(source, report) as reader:
        return BackupResult("restored", file, reader.summary, asyncio.run(run()), warnings)
