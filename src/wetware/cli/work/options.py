"""The options that give inputs, rights and limits to jobs, services, durable functions and actors.

The table of options (`spawn/options.py`) says which flags a command has, and in which order it uses them.
"""

from __future__ import annotations

import sys
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

import click

from wetware.admin.command_error import CommandError
from wetware.cli.connection_options import where_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.network import headers_by_host
from wetware.cli.options import (
    GRANT_TYPE,
    WRITABLE_VOLUME_TYPE,
    environment_options,
    isolation_options,
    limit_arguments_from_options,
    limit_options,
    pop_environment_options,
    pop_isolation_options,
    warn_of_hidden_mounts,
)
from wetware.cli.work.durable_capabilities import capability_option, parse_capability_options
from wetware.spawn.options import OPTIONS, Kind, accepted_by

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.cli.options import Grant, VolumeGrant
    from wetware.cluster_client import ClusterClient
    from wetware.spawn.option_rows import Option

__all__ = ["file_option", "no_fetch_option", "pop_work_options", "read_file_options", "read_input"]
__all__ += ["source_options", "source_spec", "work_options"]

F = TypeVar("F", bound="Callable[..., Any]")

file_option = click.option(
    "--file",
    "files",
    type=click.Path(),
    multiple=True,
    help="Put a file into the program's working directory. Repeatable.",
)
no_fetch_option = click.option(
    "--no-fetch", is_flag=True, help="Do not fetch the packages that a script's header or a folder declares."
)
_DIRECTORY_OPTIONS = (
    click.option(
        "--dir",
        "directories",
        type=GRANT_TYPE,
        metavar="HOST[:GUEST]",
        multiple=True,
        help="Upload a directory of this machine, and mount it read-only. Repeatable.",
    ),
    click.option(
        "--volume",
        "volumes",
        type=WRITABLE_VOLUME_TYPE,
        metavar="VOLUME[:GUEST][:ro]",
        multiple=True,
        help="Mount a volume of the node, writable unless :ro is given. Repeatable.",
    ),
)
_http_secret_option = click.option(
    "--http-secret",
    metavar="HEADER=NAME@HOST",
    multiple=True,
    help="With --network: send a secret to HOST as a header that the program never sees. Repeatable.",
)
_OWN_FLAGS: Final = {
    "files": (file_option,),
    "capabilities": (capability_option,),
    "env": (environment_options,),
    "dirs": _DIRECTORY_OPTIONS,
    "isolation": (isolation_options,),
    "secret_headers": (_http_secret_option,),
}
"""The flags that have a syntax of their own. `_pop_own_flags` reads them."""


def work_options(kind: Kind) -> Callable[[F], F]:
    """Return a decorator that adds the flags of a kind of work, except limits, for `pop_work_options`."""

    def add(command: F) -> F:
        for name in reversed([*accepted_by(kind)]):
            if (flag := OPTIONS[name].flag) is not None and flag.help:
                shape = OPTIONS[name].check.shape
                multiple = shape in ("list", "pairs")
                about = f"{flag.help} Repeatable." if multiple else flag.help
                settings = (
                    {"is_flag": True}
                    if shape == "switch"
                    else {"multiple": multiple, "metavar": flag.metavar}
                )
                command = click.option(flag.names, name, cls=None, help=about, **settings)(command)
            for option in reversed(_OWN_FLAGS.get(name, ())):
                command = option(command)
        return command

    return add


def source_options(kind: Kind, *, deadline: str = "") -> Callable[[F], F]:
    """Like `work_options`, with `--where` and the limits. `source_spec` reads their values."""
    return lambda command: where_option(work_options(kind)(limit_options(command, deadline=deadline)))


def read_input(name: str) -> bytes:
    """Return the content of a file, or of stdin for `-`."""
    from wetware.base.system.host_paths import open_host_path

    try:
        if name == "-":
            return sys.stdin.buffer.read()
        with open(name, "rb", opener=open_host_path) as file:
            return file.read()
    except OSError as error:
        raise CommandError(f"cannot read {name}: {error.strerror}", exit_code=ExitCode.NOT_FOUND) from None


def read_file_options(paths: Sequence[str]) -> dict[str, bytes]:
    """Return the contents of the `--file` options, by file name."""
    files = {Path(path).name: read_input(path) for path in paths}
    if len(files) < len(paths):
        raise click.UsageError("two --file options have the same file name")
    return files


async def pop_work_options(client: ClusterClient, given: dict[str, object], kind: Kind) -> dict[str, object]:
    """Move the values of `work_options` from `given` to keyword arguments. This uploads each `--dir`."""
    spec: dict[str, object] = {}
    for name in accepted_by(kind):
        if name in _OWN_FLAGS:
            spec |= await _pop_own_flags(client, given, name)
        elif (flag := OPTIONS[name].flag) is not None and flag.help:
            value = _plain_value(given.pop(name), OPTIONS[name])
            is_absent = value is None or (name == "typed" and not value)
            spec |= {} if is_absent else {name: value}
    return spec


def _plain_value(given: object, row: Option) -> object:
    """Convert the value of a derived flag. Return None if it was not given, unless it is a switch."""
    if not isinstance(given, tuple):
        return given
    if row.check.shape == "list":
        return list(given) or None
    if row.flag and not all("=" in text for text in given):
        raise click.UsageError(f"invalid {row.flag.names}: use {row.flag.metavar}")
    return dict(text.split("=", 1) for text in given) or None


async def _pop_own_flags(client: ClusterClient, given: dict[str, object], name: str) -> Mapping[str, object]:
    match name:
        case "files":
            return {name: read_file_options(_pop_words(given, "files"))}
        case "capabilities":
            return await parse_capability_options(client, _pop_words(given, "capability"))
        case "env":
            return {name: pop_environment_options(given)}
        case "dirs":
            return {name: await _pop_directories(client, given)}
        case "isolation":
            return pop_isolation_options(given)
        case _:
            return (
                {name: headers_by_host(headers, "NAME")}
                if (headers := _pop_words(given, "http_secret"))
                else {}
            )


def _pop_words(given: dict[str, object], name: str) -> Sequence[str]:
    return cast("Sequence[str]", given.pop(name))


async def _pop_directories(client: ClusterClient, given: dict[str, object]) -> dict[str, object]:
    from wetware.services.blobs.client import Blobs
    from wetware.work.access import ClientAccess
    from wetware.work.core.records import READ_ONLY_SUFFIX

    access, dirs = ClientAccess(client), dict[str, object]()
    volumes = cast("Sequence[VolumeGrant]", given.pop("volumes"))
    directories = cast("Sequence[Grant]", given.pop("directories"))
    warn_of_hidden_mounts(*volumes, *directories)
    for volume in volumes:
        if volume.inside:
            raise click.UsageError("--volume cannot have a subdirectory here: use --volume VOLUME[:GUEST]")
        dirs[volume.guest] = volume.volume + ("" if volume.writable else READ_ONLY_SUFFIX)
    for grant in directories:
        if grant.writable:
            raise click.UsageError(
                "an uploaded directory is read-only, so :rw is not allowed: use --dir HOST[:GUEST]"
            )
        dirs[grant.guest] = await access.blobs(partial(Blobs.put, content=grant.host, pin=False))
    return dirs


async def source_spec(client: ClusterClient, given: dict[str, Any], kind: Kind) -> dict[str, Any]:
    """Convert the options added by `source_options` to keyword arguments for a job or function.

    Options with empty values are omitted.

    `given` must not contain any other options.
    """
    found = {
        "where": given.pop("where", ()),
        **await pop_work_options(client, given, kind),
        "limits": limit_arguments_from_options(given),
    }
    return {name: value for name, value in found.items() if value}
