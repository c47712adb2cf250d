"""The options that grant HTTP and TCP access, shared by `ww run`, `ww start` and other commands."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any, TypeVar

import click

from wetware.cli.options import DURATION_TYPE, SIZE_TYPE

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.services.http.capability import Http
    from wetware.services.tcp.capability import Tcp

__all__ = ["headers_by_host", "network_options", "pop_network_options"]

F = TypeVar("F", bound="Callable[..., Any]")

_OPTION_NAMES = ("http", "http_method", "http_secret", "http_size", "http_time", "connect")
_OPTIONS = (
    click.option(
        "--http",
        metavar="HOST[=ADDRESS]",
        multiple=True,
        help="Allow HTTP requests to HOST, *.HOST, or * for all public hosts. Repeatable.",
    ),
    click.option(
        "--http-method", metavar="METHOD", multiple=True, help="Allow only this HTTP method. Repeatable."
    ),
    click.option(
        "--http-secret",
        metavar="HEADER=VARIABLE@HOST",
        multiple=True,
        help="Add a header, hidden from programs, to requests to HOST; its value comes from the "
        "environment VARIABLE. Repeatable.",
    ),
    click.option(
        "--http-size", type=SIZE_TYPE, help="Maximum response size, such as 10MB; by default 64MiB."
    ),
    click.option("--http-time", type=DURATION_TYPE, help="Request timeout, such as 10s; by default 1m."),
    click.option(
        "--connect",
        metavar="HOST:PORT[=ADDRESS]",
        multiple=True,
        help="Allow TCP connections to a host and port. Repeatable.",
    ),
)


def network_options(command: F) -> F:
    """Add the network options to a command; `pop_network_options` reads them."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def pop_network_options(options: dict[str, Any]) -> tuple[Http | None, Tcp | None]:
    """Remove the network options from `options`, and return the grants that they describe.

    Raises:
        click.UsageError: a value is invalid, or an `--http-…` option is given without `--http`.
    """
    http, methods, secrets, size, seconds, connect = (options.pop(name) for name in _OPTION_NAMES)
    if not http and (methods or secrets or size is not None or seconds is not None):
        raise click.UsageError("the --http-… options require --http HOST")
    if not http and not connect:
        return None, None
    from wetware.errors import LocalError
    from wetware.services.http.capability import Http
    from wetware.services.tcp.capability import Tcp

    more: dict[str, Any] = {"methods": methods} if methods else {}
    if size is not None:
        more["response_bytes"] = size
    if seconds is not None:
        more["seconds"] = seconds
    try:
        requests = Http(*http, secrets=_read_secret_headers(secrets), **more) if http else None
        return requests, Tcp(*connect) if connect else None
    except LocalError as problem:
        raise click.UsageError(str(problem)) from None


def headers_by_host(given: Sequence[str], called: str) -> dict[str, dict[str, str]]:
    """Parse `HEADER=NAME@HOST` values. `called` is the placeholder for NAME in error messages."""
    hosts: dict[str, dict[str, str]] = {}
    for text in given:
        header, equals, rest = text.partition("=")
        name, at, host = rest.partition("@")
        if not (header and equals and name and at and host):
            raise click.UsageError(f"{text!r} is not HEADER={called}@HOST")
        hosts.setdefault(host, {})[header] = name
    return hosts


def _read_secret_headers(given: Sequence[str]) -> dict[str, dict[str, str]]:
    """Parse `HEADER=VARIABLE@HOST` values, and read each secret from its environment variable.

    Secrets are not passed as arguments, because other users can read command lines.
    """
    secrets = headers_by_host(given, "VARIABLE")
    for headers in secrets.values():
        for header, variable in headers.items():
            if variable not in os.environ:
                raise click.UsageError(
                    f"the environment variable {variable} is not set; it is needed for the header {header}"
                )
            headers[header] = os.environ[variable]
    return secrets
