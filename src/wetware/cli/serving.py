"""The options of `ww run` and `ww cluster run` for web applications."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

import click

from wetware.cli.options import DURATION_TYPE, SIZE_TYPE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from wetware.serving.settings import Serve

__all__ = ["pop_serving_options", "serving_options"]

F = TypeVar("F", bound="Callable[..., Any]")

_FILE_TYPE = click.Path(dir_okay=False)
_OPTION_NAMES = ("app", "processes", "fresh", "tls_cert", "tls_key", "request_size", "answer_time")
# The defaults repeat those of `wetware.Serve`, which is too slow to import for a help text.
_OPTIONS = (
    click.option(
        "--serve",
        metavar="HOST:PORT",
        help="Serve the program, an ASGI application or a wasi:http component, at this address. Port 0 "
        "picks a free port.",
    ),
    click.option(
        "--app", metavar="[MODULE:]NAME", help="The application to serve; by default `app` in FILE."
    ),
    click.option(
        "--processes",
        type=click.IntRange(1, 1000),
        help="Number of worker processes; by default 1. A component starts more on demand.",
    ),
    click.option(
        "--fresh", is_flag=True, help="Handle each request in a new process; by default 8 at a time."
    ),
    click.option("--request-size", type=SIZE_TYPE, help="Maximum request body size; by default 64MiB."),
    click.option("--answer-time", type=DURATION_TYPE, help="Response timeout; by default 1m."),
)
_TLS_HELP = {
    "--tls-key": "The certificate's private key file.",
    "--tls-cert": "Serve HTTPS with the certificate in this PEM file.",
}
DEFAULT_SINGLE_USE_PROCESS_COUNT = 8
"""The default number of processes kept ready with `--fresh`, where each request gets a new process."""


def serving_options(command: F, *, tls: bool = True) -> F:
    """Add `--serve` and its related options to a command. `pop_serving_options` reads their values."""
    for flag, text in _TLS_HELP.items():  # without `tls`, they are parsed only to explain their refusal
        command = click.option(flag, type=_FILE_TYPE, help=text, hidden=not tls)(command)
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def pop_serving_options(options: dict[str, Any]) -> Serve | None:
    """Remove the serving options from `options`, and return the settings, or None without `--serve`.

    Raises:
        click.UsageError: a value is invalid, or a related option is given without `--serve`.
    """
    address = options.pop("serve")
    app, processes, fresh, certificate, key, size, seconds = (options.pop(name) for name in _OPTION_NAMES)
    if address is None:
        if app or processes or fresh or certificate or key or size is not None or seconds is not None:
            raise click.UsageError("--app, --processes and related options require --serve HOST:PORT")
        return None
    from wetware.errors import LocalError
    from wetware.serving.settings import Serve

    more: dict[str, Any] = {"body": size, "answer": seconds}
    try:
        return Serve(
            address,
            app or "app",
            processes=processes or (DEFAULT_SINGLE_USE_PROCESS_COUNT if fresh else 1),
            fresh=fresh,
            certificate=_read_file(certificate),
            key=_read_file(key),
            **{name: value for name, value in more.items() if value is not None},
        )
    except LocalError as problem:
        raise click.UsageError(str(problem)) from None


def _read_file(path: Path | str | None) -> bytes:
    if path is None:
        return b""
    try:
        with open(path, "rb") as file:  # noqa: PTH123 - avoids importing `pathlib`
            return file.read()
    except OSError as problem:
        raise click.UsageError(f"{path} cannot be read: {problem.strerror}") from None
