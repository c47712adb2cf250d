"""The types of option values, with their error messages, and the options that several commands share."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from wetware.base.records import record
from wetware.base.units import parse_duration, parse_size

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from click.shell_completion import CompletionItem

__all__ = [
    "DURATION",
    "ENVIRONMENT",
    "GRANT",
    "PROGRAM",
    "SIZE",
    "VOLUME",
    "Grant",
    "Kind",
    "VolumeGrant",
    "dir_option",
    "environment",
    "environment_file",
    "environment_given",
    "environment_options",
    "limit_options",
    "limits_of",
    "parse_grant",
    "parse_volume",
    "stdin_option",
]

F = TypeVar("F", bound="Callable[..., Any]")


@record(frozen=True, slots=True)
class Grant:
    """A directory of this machine that a guest is given.

    Attributes:
        host: the path on this machine.
        guest: the path in the guest.
        writable: whether the guest may write to the directory.
    """

    host: Path
    guest: str
    writable: bool


def parse_grant(text: str) -> Grant:
    r"""Read `HOST[:GUEST][:ro|:rw]`; read-only unless it says otherwise, GUEST as HOST is written.

    A colon in a name is written `\:`.

    Raises:
        ValueError: the text cannot be read, or HOST is no directory.
    """
    given, guest, writable = _paths(text, "HOST")
    host = Path(given)
    if not host.is_dir():
        raise ValueError(f"{given!r} {'is not a directory' if host.exists() else 'does not exist'}")
    return Grant(host, guest or given, writable=writable)


@record(frozen=True, slots=True)
class VolumeGrant:
    """A directory of a node's volume that a program is given.

    Attributes:
        volume: the name of the volume on the node.
        inside: the names of the directories that lead to the directory.
        guest: the path in the guest.
        writable: whether the guest may write to the directory.
    """

    volume: str
    inside: tuple[str, ...]
    guest: str
    writable: bool


def parse_volume(text: str) -> VolumeGrant:
    """Read `VOLUME[/DIRECTORY…][:GUEST][:ro|:rw]`; read-only unless it says otherwise, GUEST `/VOLUME…`.

    Raises:
        ValueError: the text cannot be read.
    """
    given, guest, writable = _paths(text, "VOLUME")
    volume, *inside = given.split("/")
    if not all((volume, *inside)):
        raise ValueError(f"{given!r} is not VOLUME or VOLUME/DIRECTORY")
    return VolumeGrant(volume, tuple(inside), guest or f"/{given}", writable)


def _paths(text: str, what: str) -> tuple[str, str, bool]:
    parts = [part.replace("\\:", ":") for part in re.split(r"(?<!\\):", text)]
    mode = parts.pop().lower() if len(parts) > 1 and parts[-1].lower() in {"ro", "rw"} else "ro"
    if len(parts) > 2 or not all(parts):
        raise ValueError(
            f"{text!r} is not {what}, {what}:GUEST or {what}:GUEST:rw (a colon in a name is written \\:)"
        )
    return parts[0], parts[1] if len(parts) > 1 else "", mode == "rw"


def environment(pairs: Sequence[str]) -> dict[str, str]:
    """Read `NAME=VALUE`, or `NAME` alone for the value in this environment; the last value of a name counts.

    A name alone that is not set here is left out.

    Raises:
        ValueError: a name is empty.
    """
    given: dict[str, str] = {}
    for pair in pairs:
        name, equals, value = pair.partition("=")
        if not name:
            raise ValueError(f"{pair!r} has no name; use NAME=VALUE, or NAME to pass on its current value")
        if equals or name in os.environ:
            given[name] = value if equals else os.environ[name]
    return given


def environment_file(path: str) -> dict[str, str]:
    """Read the variables of a file, as docker's `--env-file` does.

    A line is `NAME=VALUE`, where everything after the first `=` is the value, quotes and blanks included; or
    `NAME`, as in `environment`. Empty lines, and those that begin with `#`, are skipped.

    Raises:
        ValueError: the file cannot be read, or a line has neither form.
    """
    from wetware.base.text import NotTextError, decoded

    try:
        text = decoded(Path(path).read_bytes(), path)
    except OSError as problem:
        raise ValueError(f"{path} cannot be read: {problem.strerror}") from None
    except NotTextError as problem:
        raise ValueError(str(problem)) from None
    given: dict[str, str] = {}
    for number, line in enumerate(text.split("\n"), 1):
        entry = line.lstrip()
        if not entry or entry.startswith("#"):
            continue
        if "=" not in entry:
            entry = entry.rstrip()
        name = entry.partition("=")[0]
        if name.split() != [name] or "\0" in entry:
            raise ValueError(
                f"{path}, line {number}: invalid variable name {name!r}; use NAME=VALUE, or just NAME"
            )
        given |= environment([entry])
    return given


if TYPE_CHECKING:
    _ParamType = click.ParamType[Any]
else:
    _ParamType = click.ParamType  # not subscriptable in every version of click


class Kind(_ParamType):
    """A click type around a function that reads text and raises `ValueError`."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:  # click's
        """Convert the text of an option. A value that was converted already is returned as it is."""
        if not isinstance(value, str):
            return value
        try:
            return self.read(value)
        except ValueError as problem:
            self.fail(str(problem), param, ctx)

    def read(self, text: str) -> object:
        """Read the text. Raises `ValueError` with the message for the user."""
        raise NotImplementedError


class _Size(Kind):
    name = "size"

    def read(self, text: str) -> int:
        """Bytes."""
        return parse_size(text)


class _Duration(Kind):
    name = "duration"

    def read(self, text: str) -> float:
        """Seconds."""
        return parse_duration(text)


class _Grant(Kind):
    name = "host[:guest][:rw]"

    def read(self, text: str) -> Grant:
        """Return the granted directory."""
        return parse_grant(text)

    def shell_complete(
        self,
        ctx: click.Context,  # noqa: ARG002  # click's signature
        param: click.Parameter,  # noqa: ARG002
        incomplete: str,
    ) -> list[CompletionItem]:
        """Complete HOST with directories."""
        from click.shell_completion import CompletionItem

        return [] if ":" in incomplete else [CompletionItem(incomplete, type="dir")]


class _Volume(Kind):
    name = "volume[:guest][:rw]"

    def read(self, text: str) -> VolumeGrant:
        """Return the directory of a volume that the text names."""
        return parse_volume(text)


class _Environment(Kind):
    name = "name[=value]"

    def read(self, text: str) -> dict[str, str]:
        """Return the variable with its value, if it has one."""
        return environment([text])


class _EnvironmentFile(Kind):
    name = "file"

    def read(self, text: str) -> dict[str, str]:
        """Return the variables in the file."""
        return environment_file(text)

    def shell_complete(
        self,
        ctx: click.Context,  # noqa: ARG002  # click's signature
        param: click.Parameter,  # noqa: ARG002
        incomplete: str,
    ) -> list[CompletionItem]:
        """Files."""
        from click.shell_completion import CompletionItem

        return [CompletionItem(incomplete, type="file")]


SIZE = _Size()
DURATION = _Duration()
GRANT = _Grant()
VOLUME = _Volume()
ENVIRONMENT = _Environment()
PROGRAM = click.Path()  # the shell completes files; the loader checks the path, and has the better messages

_ENVIRONMENT_OPTIONS = (
    click.option(
        "--env",
        type=ENVIRONMENT,
        multiple=True,
        help="Set an environment variable; NAME alone passes on its current value, if any. Repeatable.",
    ),
    click.option(
        "--env-file",
        type=_EnvironmentFile(),
        multiple=True,
        help="Read variables from a file, one per line as for --env, which takes precedence. Repeatable.",
    ),
)


def _one_each(ctx: click.Context, param: click.Parameter, grants: tuple[Grant, ...]) -> tuple[Grant, ...]:
    """Refuse two directories with one path in the guest, which could see only one of them."""
    from wetware.spawn.arguments import two_at_one_path

    if (pair := two_at_one_path(grants)) is not None:
        one, other = pair
        raise click.BadParameter(f"{one.host} and {other.host} are both mounted at {other.guest}", ctx, param)
    return grants


dir_option = click.option(
    "--dir",
    type=GRANT,
    callback=_one_each,
    metavar="HOST[:GUEST][:rw]",
    multiple=True,
    help="Mount a directory, read-only unless :rw is added. Repeatable.",
)
stdin_option = click.option(
    "--stdin", is_flag=True, help="Let the program read this command's standard input."
)
_NONE = "; by default no limit."
# the defaults are those of `wetware.Limits`, which is not imported for a help text
_LIMIT_OPTIONS = (
    click.option("--memory", type=SIZE, help="Maximum memory, such as 64MiB; by default 256MiB."),
    click.option("--deadline", type=DURATION, help=f"Maximum wall-clock time, such as 10s{_NONE}"),
    click.option("--cpu", type=DURATION, help=f"Maximum CPU time, such as 5s{_NONE}"),
    click.option("--output", type=SIZE, help=f"Maximum output, such as 10MB{_NONE}"),
    click.option(
        "--max-children", type=click.IntRange(min=0), help="Maximum live child processes; by default 1000."
    ),
    click.option(
        "--max-descriptors", type=click.IntRange(min=0), help="Maximum open file descriptors; by default 64."
    ),
    click.option(
        "--total-processes",
        type=click.IntRange(min=1),
        help=f"Maximum live processes, counting the program and all its descendants{_NONE}",
    ),
    click.option(
        "--total-memory", type=SIZE, help=f"Maximum total memory of the program and its descendants{_NONE}"
    ),
    click.option(
        "--total-cpu", type=DURATION, help=f"Maximum total CPU time of the program and its descendants{_NONE}"
    ),
)


def environment_options(command: F) -> F:
    """Add `--env` and `--env-file` to a command; `environment_given` reads them."""
    for option in reversed(_ENVIRONMENT_OPTIONS):
        command = option(command)
    return command


def environment_given(options: dict[str, Any]) -> dict[str, str]:
    """The variables that the options of `environment_options` set. They are removed from `options`."""
    files, single = options.pop("env_file"), options.pop("env")
    return {name: value for given in (*files, *single) for name, value in given.items()}


def limit_options(command: F) -> F:
    """Add the limits of a process to a command; `limits_of` reads them."""
    for option in reversed(_LIMIT_OPTIONS):
        command = option(command)
    return command


def limits_of(given: dict[str, Any]) -> dict[str, Any]:
    """The values of `limit_options` that were given, by the names of `wetware.Limits`."""
    return {name.removeprefix("max_"): value for name, value in given.items() if value is not None}
