"""Subprocesses, files and progress messages, as every step of a build uses them."""

from __future__ import annotations

import contextlib
import fcntl
import filecmp
import hashlib
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

MAX_ERROR_LINES = 40
PROGRESS_INTERVAL_SECONDS = 15
NINJA_STATUS = "[ninja %f/%t] "


class BuildError(Exception):
    """A build step failed. The message states the problem and the remedy."""


def say(line: str) -> None:
    """Print a progress message."""
    print(f"==> {line}", flush=True)


def run(
    step: str,
    command: Sequence[str | Path],
    log: Path,
    *,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
) -> None:
    """Run a command, append its output to `log`, and show ninja's progress.

    Raises:
        BuildError: The command failed. The message quotes the end of its output.
    """
    words = [str(word) for word in command]
    last: deque[str] = deque(maxlen=MAX_ERROR_LINES)
    terminal, shown = sys.stdout.isatty(), time.monotonic()
    log.parent.mkdir(parents=True, exist_ok=True)
    with log.open("a", encoding="utf-8", buffering=1) as file:
        file.write(f"$ {shlex.join(words)}\n")
        try:
            process = subprocess.Popen(
                words,
                cwd=cwd,
                env={**os.environ, **(env or {}), "NINJA_STATUS": NINJA_STATUS},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                encoding="utf-8",
                errors="replace",
            )
        except OSError as error:
            raise BuildError(f"{step} did not start: {error}") from error
        with process:
            for line in process.stdout or ():
                file.write(line)
                if not line.startswith("[ninja "):
                    last.append(line.rstrip()[:300])
                elif terminal or time.monotonic() - shown > PROGRESS_INTERVAL_SECONDS:
                    shown = time.monotonic()
                    done = line.removeprefix("[ninja ").partition("]")[0]
                    print(f"    {step}: {done}", end="\r" if terminal else "\n", flush=True)
    if process.returncode:
        output = "\n".join(last)
        raise BuildError(f"{step} failed with exit code {process.returncode}:\n{output}\nfull output: {log}")


@contextlib.contextmanager
def locked(path: Path, what: str) -> Iterator[None]:
    """Hold a file lock. Without it, two builds that share a folder would corrupt it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say(f"waiting for another build of {what}")
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


def read_stamp(path: Path) -> str:
    """Return a file's text, or "" if it does not exist."""
    return path.read_text(encoding="utf-8") if path.exists() else ""


def write_if_changed(path: Path, content: str | bytes, mode: int = 0o644) -> None:
    """Write a file atomically. An unchanged file keeps its timestamp, so that ninja rebuilds nothing."""
    data = content.encode() if isinstance(content, str) else content
    if path.is_file() and path.read_bytes() == data:
        return
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_name(f".{path.name}.{os.getpid()}.part")
    partial.write_bytes(data)
    partial.chmod(mode)
    partial.replace(path)


def files_in(folder: Path) -> dict[str, Path]:
    """Return the files below a folder by their relative paths, sorted and without bytecode."""
    return {
        path.relative_to(folder).as_posix(): path
        for path in sorted(folder.rglob("*"))
        if path.is_file() and "__pycache__" not in path.relative_to(folder).parts
    }


def mirror(files: Mapping[str, Path], into: Path, manifest: Path) -> None:
    """Copy the files whose content has changed, and delete those that only the previous call listed.

    Copies get the current time: with an archive's old timestamp, ninja would not notice the change.
    """
    for name in set(read_stamp(manifest).splitlines()) - set(files):
        (into / name).unlink(missing_ok=True)
    filecmp.clear_cache()
    for name, path in files.items():
        target = into / name
        if not (target.is_file() and filecmp.cmp(path, target, shallow=False)):
            target.parent.mkdir(parents=True, exist_ok=True)
            target.unlink(missing_ok=True)  # it may be read-only
            shutil.copy(path, target)
    write_if_changed(manifest, "".join(f"{name}\n" for name in files))


def sha256_of(path: Path) -> str:
    """Return a file's SHA-256 in hex."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def fingerprint(*parts: object) -> str:
    """Return a hash of values, to record in a stamp file what a step was run with."""
    return hashlib.sha256(repr(parts).encode()).hexdigest()


@contextlib.contextmanager
def exit_on_failure(*expected: type[Exception]) -> Iterator[None]:
    """Turn a failed or interrupted build into a message and an exit code."""
    try:
        yield
    except (BuildError, OSError, *expected) as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        print("interrupted; run the same command again to resume", file=sys.stderr)
        sys.exit(130)
