"""`ww mcp`: a Model Context Protocol server on stdin and stdout that lets agents run Python."""

from __future__ import annotations

import asyncio
import os
from functools import partial
from typing import Any

import click

from wetware.base.distribution.extras import extra_command
from wetware.cli.leash_file import (
    apply_leash_file,
    leash_option,
    report_unrestricted,
)
from wetware.cli.network import network_options, pop_network_options
from wetware.cli.options import (
    DURATION_TYPE,
    Grant,
    dir_option,
    isolation_options,
    limit_arguments_from_options,
    limit_options,
    pop_isolation_options,
)
from wetware.cli.results import SilentResult
from wetware.errors import LocalError

__all__ = ["mcp"]


@click.command(epilog="Example: ww mcp --memory 128MiB --package jinja2")
@click.option("--package", multiple=True, help="A package that snippets may import. Repeatable.")
@click.option(
    "--installable", multiple=True, help="A package that pip install may add, or * for any. Repeatable."
)
@click.option("--import", "imports", multiple=True, help="A module to preload for all snippets. Repeatable.")
@click.option("--keep", is_flag=True, help="Save sessions and resume them after a restart (see ww session).")
@isolation_options
@dir_option
@network_options
@leash_option
@partial(limit_options, memory="2GiB", files="1GiB", descriptors="256", deadline="5m", output="8MiB")
@click.option("--session-deadline", type=DURATION_TYPE, help="Maximum lifetime of a session, such as 2h.")
@click.option("--session-cpu", type=DURATION_TYPE, help="Maximum CPU time of a whole session, such as 10m.")
def mcp(
    *,
    package: tuple[str, ...],
    installable: tuple[str, ...],
    imports: tuple[str, ...],
    keep: bool,
    dir: tuple[Grant, ...],  # noqa: A002 - as `run`
    **options: Any,
) -> SilentResult:
    """Serve Python and shell tools to an agent over the Model Context Protocol, on stdin and stdout.

    Snippets can access only what you grant here. --deadline, --cpu and --output apply to each snippet.
    """
    os.environ["WW_HINTS_FOR"] = "agent"
    network = [*options["http"], *options["connect"]]
    step_limits = {name: options[name] for name in ("deadline", "cpu")}
    options |= {name: options.pop(f"session_{name}") for name in step_limits}
    rules = options.pop("rules")
    isolation = pop_isolation_options(options)
    http, tcp, objects = apply_leash_file(*pop_network_options(options), rules)
    if rules is None:
        report_unrestricted({"http": http, "tcp": tcp})
    try:
        from wetware.mcp.server import server
    except ModuleNotFoundError as error:
        if error.name is None or error.name.partition(".")[0] != "mcp":
            raise
        raise LocalError(f"ww mcp requires the mcp package: {extra_command('mcp')}") from None

    async def serve() -> None:
        from wetware.agents.options import describe_methods
        from wetware.node import Node
        from wetware.wasm.limits import Limits
        from wetware.wasm.python.command_files import shell_commands
        from wetware.wasm.runtime.wasi_setup import Directory

        async with Node(standby=1) as node:
            dirs = [Directory(grant.host, grant.guest, writable=grant.writable) for grant in dir]
            # Explicit None, or a session of an earlier version would keep its step limits as its budget.
            limits = Limits.of(dict.fromkeys(step_limits) | limit_arguments_from_options(options))
            given: Any = {"packages": package, "dirs": dirs, "limits": limits, "http": http, "tcp": tcp}
            given |= {"step_limits": step_limits, "installable": installable}
            given |= isolation
            if imports:
                given["imports"] = imports
            if objects:
                given["capabilities"] = {name: leash for name, (leash, _) in objects.items()}
            functions = [line for name, (_, each) in objects.items() for line in describe_methods(name, each)]
            await server(
                node, network, functions, keep=keep, shell_tool=bool(shell_commands()), **given
            ).run_stdio_async()

    asyncio.run(serve())
    return SilentResult()
