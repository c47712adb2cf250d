"""The command group of `ww`: its commands, and how their results and failures reach the user.

Rules that hold here:

1. A command's module is imported when the command is called (or its own `--help` is read), never before.
2. Every option of every command can be given by an environment variable: `WW_` + command + option, as in
   `WW_RUN_DEADLINE=10s`. But no variable makes a command do something else: `--version` and `--help` are
   taken from the command line alone.
"""

from __future__ import annotations

import importlib
import os
import sys
from typing import TYPE_CHECKING, cast

import click

from wetware import __version__
from wetware.cli.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.errors import InternalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.cli.results import Result

__all__ = [
    "COMMANDS",
    "JSON",
    "LazyGroup",
    "app",
    "as_command_error",
    "json_option",
    "report",
    "run_command_line",
]

JSON = "wetware.json"  # in the context's meta: the result is wanted as JSON

# name -> (module, its command's variable, the line in `ww --help`)
COMMANDS = {
    "run": ("wetware.cli.run", "run", "Run a WebAssembly program as a process."),
    "new": ("wetware.cli.new", "new", "Make a small project that builds and runs as it is."),
    "build": ("wetware.cli.build", "build", "Build a program for ww run from its sources."),
    "inspect": ("wetware.cli.inspect", "inspect", "Show what a program is and what it asks for."),
    "start": ("wetware.cli.start", "start", "Start a node, which joins the others that it finds."),
    "stop": ("wetware.cli.stop", "stop", "Stop nodes that run on this machine."),
    "ls": ("wetware.cli.ls", "ls", "List the nodes of the cluster."),
    "ps": ("wetware.cli.ps", "ps", "List the processes of the whole cluster."),
    "top": ("wetware.cli.top", "top", "Show what uses the processors of the cluster."),
    "ui": ("wetware.cli.ui", "ui", "Show the cluster in a browser."),
    "logs": ("wetware.cli.logs_command", "logs", "Show what a process has written."),
    "kill": ("wetware.cli.control", "kill", "End processes, and all below them."),
    "pause": ("wetware.cli.control", "pause", "Let processes run no further, until `ww resume`."),
    "resume": ("wetware.cli.control", "resume", "Let paused processes go on."),
    "wait": ("wetware.cli.control", "wait", "Wait for the end of processes."),
    "cluster": ("wetware.cli.cluster", "cluster", "Run programs on the cluster; topics; keys."),
    "cap": ("wetware.cli.cap", "cap", "Look into the capability store of a node."),
    "kv": ("wetware.cli.kv", "kv", "Keep keys and values in the cluster."),
    "service": ("wetware.cli.service", "service", "Keep programs running, whichever nodes are there."),
    "job": ("wetware.cli.job", "job", "Run durable jobs: queues, results and schedules."),
    "function": ("wetware.cli.function", "function", "Start and manage durable functions."),
    "work": ("wetware.cli.work", "work", "Look after jobs that the cluster does."),
    "secret": ("wetware.cli.secret", "secret", "Keep secrets for jobs and services."),
    "whoami": ("wetware.cli.account", "whoami", "Show your account, its grants and its usage."),
    "account": ("wetware.cli.account", "account", "List and purge accounts."),
    "blob": ("wetware.cli.blob", "blob", "Send files and directories to nodes, and get them."),
    "session": ("wetware.cli.session", "session", "List, fork and move saved sessions of snippets."),
    "approve": ("wetware.cli.approve", "approve", "Answer the questions that programs ask you."),
    "mcp": ("wetware.cli.mcp", "mcp", "Let agents run Python in sandboxes, on stdin and stdout."),
    "bench": ("wetware.cli.bench", "bench", "Measure how fast nodes and programs are here."),
    "doctor": ("wetware.cli.doctor", "doctor", "Check this machine, and say what to do."),
    "completion": ("wetware.cli.completion", "completion", "Print the shell's completion script."),
    "help": ("wetware.cli.help", "help_", "Show the help of a command."),
}

TOPICS = {
    "Programs": ("run", "new", "build", "inspect", "session", "mcp"),
    "Nodes and clusters": ("start", "stop", "ls", "cluster", "ui", "doctor", "bench"),
    "Processes": ("ps", "top", "logs", "kill", "pause", "resume", "wait"),
    "Durable work": ("job", "service", "function", "approve", "work"),
    "Data": ("kv", "blob", "cap", "secret"),
    "Accounts": ("whoami", "account"),
    "Help": ("help", "completion"),
}
"""The sections of `ww --help`, with their commands."""


class LazyGroup(click.Group):
    """A group that knows its commands by name and help line, and imports a command only to run it."""

    table: Mapping[str, tuple[str, str, str]] = COMMANDS

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002  # click's signature
        """Return the names, in the order of the table."""
        return list(self.table)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:  # click's
        """Import and return a command; None if there is none of that name."""
        if cmd_name not in self.table:
            return None
        module, variable, _ = self.table[cmd_name]
        command = cast("click.Command", getattr(importlib.import_module(module), variable))
        _typed_only(command.get_help_option(ctx))
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the command; an unknown name is an error that suggests a similar one."""
        if args[0] not in self.table and not args[0].startswith("-") and not ctx.resilient_parsing:
            from wetware.cli.suggestions import unknown_command

            raise unknown_command(args[0], ctx.command_path, self.table)
        return super().resolve_command(ctx, args)

    def get_help_option(self, ctx: click.Context) -> click.Option | None:
        """The option `--help` of the group itself."""
        return _typed_only(super().get_help_option(ctx))

    def invoke(self, ctx: click.Context) -> object:
        """Run the command, and print its failure: only the group's context knows whether as JSON, too."""
        try:
            return super().invoke(ctx)
        except click.exceptions.Exit:
            raise
        except Exception as problem:  # as in run_command_line
            if isinstance(problem, click.UsageError) and problem.ctx is None and ctx.invoked_subcommand:
                problem.ctx = click.Context(self, ctx, ctx.invoked_subcommand)  # click's parser knows none
            raise click.exceptions.Exit(report(problem, as_json=ctx.meta.get(JSON, False))) from problem

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002  # click's
        """Write the list of commands from the table alone."""
        topics = TOPICS if self.table is COMMANDS else {"Commands": tuple(self.table)}
        width = max(map(len, self.table))  # the same in all sections, so that the descriptions line up
        for title, names in topics.items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), self.table[name][2]) for name in names])


def _typed_only(option: click.Option | None) -> click.Option | None:
    """Keep environment variables from standing for an option that replaces the command, as `--help` does."""
    if option is not None:
        option.allow_from_autoenv = False
    return option


def _version(ctx: click.Context, _option: click.Parameter, wanted: bool) -> None:
    """Print the version, and whether the modules are compiled."""
    if not wanted or ctx.resilient_parsing:
        return
    from wetware.base.extension_modules import is_compiled

    click.echo(f"ww {__version__}{' (compiled)' if is_compiled() else ''}")
    ctx.exit()


@click.group(
    cls=LazyGroup,
    context_settings={"auto_envvar_prefix": "WW", "help_option_names": ["-h", "--help"]},
    epilog="Example: ww run --memory 64MiB prog.wasm",
)
@click.option(
    "--version",
    is_flag=True,
    expose_value=False,
    is_eager=True,
    callback=_version,
    help="Show the version and exit.",
    allow_from_autoenv=False,
)
def app() -> None:
    """Run WebAssembly programs as isolated processes that hold exactly the capabilities they were handed.

    Every option can be set in the environment: WW_RUN_DEADLINE=10s stands for `ww run --deadline 10s`.
    """


@app.result_callback()
@click.pass_context
def show_result(ctx: click.Context, result: Result) -> int:
    """Print what a command returned, and turn it into the exit code."""
    from wetware.cli.render import show

    show(result, as_json=ctx.meta.get(JSON, False))
    return result.exit_code


def _want_json(ctx: click.Context, _parameter: click.Parameter, value: bool) -> None:
    ctx.meta[JSON] = value


json_option = click.option(
    "--json",
    is_flag=True,
    expose_value=False,
    callback=_want_json,
    help="Print the result as JSON, for programs.",
)


def run_command_line(arguments: list[str]) -> int:
    """Run one command line and return the exit code; every failure has been printed.

    Raises:
        KeyboardInterrupt: Ctrl-C, where no command took it.
    """
    try:
        return int(app.main(arguments, prog_name="ww", standalone_mode=False) or 0)
    except Exception as problem:  # noqa: BLE001  # the last line of defence: no traceback reaches a user
        return report(problem, as_json=False)


def report(problem: Exception, *, as_json: bool) -> int:
    """Print a failure and return the exit code.

    Args:
        problem: the exception that has ended the command.
        as_json: whether a JSON object follows as the last line of stderr.
    """
    from wetware.cli import render

    if isinstance(problem, click.exceptions.NoArgsIsHelpError):
        problem.show()
        return ExitCode.USAGE
    if isinstance(problem, click.Abort):
        return ExitCode.INTERRUPTED
    if isinstance(problem, BrokenPipeError):
        # the reader of the output has gone, as `head` does; without this, Python would report a second
        # failure when it flushes stdout at its exit
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return ExitCode.FAILED
    failure = as_command_error(problem)
    render.error(str(failure), hint=failure.hint)
    if as_json:
        render.error_json(failure.to_json())
    return failure.exit_code


def as_command_error(problem: Exception) -> CommandError:
    """The error for the user that an exception stands for."""
    if isinstance(problem, CommandError):
        return problem
    if isinstance(problem, click.UsageError):
        from wetware.cli.suggestions import usage_error

        return usage_error(problem)
    if isinstance(problem, click.ClickException):
        return CommandError(problem.format_message())
    if isinstance(problem, OSError):
        name = f"{problem.filename}: " if problem.filename else ""
        return CommandError(f"{name}{problem.strerror or problem}")
    if isinstance(problem, WetwareError) and not isinstance(problem, InternalError):
        from wetware.capnp.rpc.exceptions import UnimplementedError
        from wetware.spawn.node_age import UPGRADE_HINT

        # A known interface that lacks a method is an older version; a wrong interface is not.
        if isinstance(problem, UnimplementedError) and "the interface has no method" in str(problem):
            return CommandError(f"the node is too old for this request: {problem}", hint=UPGRADE_HINT)
        return CommandError(str(problem))
    if os.environ.get("WW_DEBUG"):
        import traceback

        traceback.print_exception(problem)
    return CommandError(
        f"internal error: {type(problem).__name__}: {problem}",
        hint="this is a bug in wetware; please report it with what WW_DEBUG=1 prints",
    )
