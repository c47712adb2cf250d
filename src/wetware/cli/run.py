"""`ww run`: run one program on an embedded node, and exit with its exit code."""

from __future__ import annotations

import contextlib
import os
import sys
from dataclasses import replace
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, BinaryIO, Literal, TextIO

import click

from wetware.admin.command_error import CommandError
from wetware.cli.app import as_command_error, json_option
from wetware.cli.leash_file import apply_leash_file, leash_option
from wetware.cli.network import network_options, pop_network_options
from wetware.cli.options import (
    DURATION_TYPE,
    PROGRAM_TYPE,
    Grant,
    dir_option,
    environment_options,
    isolation_options,
    limit_arguments_from_options,
    limit_options,
    pop_environment_options,
    pop_isolation_options,
    python_options,
    stdin_option,
)
from wetware.cli.serving import pop_serving_options, serving_options

if TYPE_CHECKING:
    from wetware.cli.embedded import RunResult

__all__ = ["run"]

MAX_PIPED_PROGRAM_BYTES = 512 * 1024 * 1024
"""The maximum size of a program read from stdin. The node would reject a larger one."""


class _OutputFile(click.File):
    """A file to write, which an earlier run may have replaced by a link."""

    def convert(
        self,
        value: str | os.PathLike[str] | IO[str],
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> IO[str]:
        from wetware.base.system.host_paths import open_host_path
        from wetware.errors import LocalError

        if not isinstance(value, str) or value == "-" or ctx is None:
            return super().convert(value, param, ctx)
        try:
            file = open(value, "w", encoding="utf-8", opener=open_host_path)  # noqa: SIM115 - see below
        except OSError as error:
            self.fail(f"{value!r}: {error.strerror}", param, ctx)
        except LocalError as error:
            self.fail(str(error), param, ctx)

        @ctx.call_on_close
        def close() -> None:
            with contextlib.suppress(OSError):  # it would hide the error that `write_summary` has raised
                file.close()

        return file


@click.command(
    context_settings={"ignore_unknown_options": False, "allow_interspersed_args": False},
    options_metavar="[OPTIONS]",
    epilog="Example: ww run --dir data:/data --deadline 10s prog.wasm /data/input.txt",
)
@click.argument("file", type=PROGRAM_TYPE)
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
@python_options
@click.option(
    "--shell",
    is_flag=True,
    allow_from_autoenv=False,
    help="Treat FILE as a command for bash: ww run --shell 'ls | wc -l'.",
)
@click.option(
    "--invoke",
    metavar="NAME",
    allow_from_autoenv=False,
    help="Call this function of a component with ARGUMENTS, which are text or JSON, and print its result.",
)
@dir_option
@environment_options
@click.option(
    "--grant",
    "granted",
    type=click.Choice(["executor", "all"]),
    help="Grant an executor for spawning programs, with access to their own or to all processes.",
)
@click.option("--cap-store", is_flag=True, help="Grant a capability store that lasts as long as the program.")
@click.option("--trace", is_flag=True, help="Show every capability call of the program on stderr.")
@stdin_option
@network_options
@leash_option
@serving_options
@limit_options
@click.option("--timeout", type=DURATION_TYPE, help="The same as --deadline. With both, the shorter applies.")
@isolation_options
@click.option(
    "--compile-time",
    type=DURATION_TYPE,
    help="Time limit for compiling FILE, such as 30m; by default 10m of CPU time.",
)
@click.option(
    "--no-fetch",
    is_flag=True,
    help="Do not download the packages listed in a Python file's `# /// script` block.",
)
@click.option(
    "--raw-output",
    is_flag=True,
    help="Pass escape sequences through to the terminal; this is unsafe for untrusted programs.",
)
@click.option(
    "--json-file",
    type=_OutputFile("w", encoding="utf-8", lazy=False),
    help="Write a summary of the run to a file, as JSON.",
)
@json_option
def run(
    *,
    file: str,
    code: bool,
    package: tuple[str, ...],
    shell: bool,
    invoke: str | None,
    arguments: tuple[str, ...],
    dir: tuple[Grant, ...],  # noqa: A002  # click names the environment variable after the parameter
    granted: Literal["executor", "all"] | None,
    cap_store: bool,
    trace: bool,
    stdin: bool,
    compile_time: float | None,
    no_fetch: bool,
    raw_output: bool,
    json_file: TextIO | None,
    **options: Any,
) -> RunResult:
    """Run FILE (.wasm, .wat, .py, or a folder; - reads it from stdin) as a process, with ARGUMENTS.

    FILE may also be the CID of a program that is cached on a local node or in its cluster.

    The program has no files, environment variables, network or input unless you grant them here. Everything
    after FILE is passed to the program. The exit code is the program's, or 124 deadline, 125 another limit,
    126 not a runnable program, 127 no such file, 130 Ctrl-C, 134 trap, 137 killed.

    --json prints a summary as the last line of stderr, because stdout belongs to the program.
    """
    from wetware.cli.program_by_cid import cid_of, fetch

    if shell and arguments:
        raise click.UsageError("--shell takes one command: put it in quotes, after all options")
    given = [each for each in (options["deadline"], options.pop("timeout")) if each is not None]
    options["deadline"] = min(given, default=None)
    if shell and code:
        raise click.UsageError("-c and --shell cannot be used together")
    if file == "-" and stdin:
        raise click.UsageError("stdin cannot be both the program (FILE is -) and its input (--stdin)")
    http, tcp, objects = apply_leash_file(*pop_network_options(options), options.pop("rules"))
    serve, isolation = pop_serving_options(options), pop_isolation_options(options)
    if serve is not None and stdin:
        raise click.UsageError("--serve and --stdin cannot be used together: a web application has no input")
    if serve is not None and invoke is not None:
        raise click.UsageError("--serve and --invoke cannot be used together")
    cid = None if shell or code else cid_of(file)
    if cid is None and http is None and tcp is None and serve is None and not objects:
        from wetware.wasm.system.asyncio_without_tls import import_asyncio_without_tls

        import_asyncio_without_tls()
    from wetware.cli.embedded import RunRequest
    from wetware.cli.running import run_to_completion

    program, name = (bundle_code(file), "-c") if code else _program_and_name(file, shell=shell)
    request = RunRequest(
        program=program,
        name=name,
        arguments=arguments,
        environment=pop_environment_options(options),
        grants=dir,
        limits=limit_arguments_from_options(options),
        stdin=stdin,
        isolation=isolation,
        raw_output=raw_output,
        executor="all" if granted == "all" else granted is not None,
        cap_store=cap_store,
        trace=print_rpc_trace_line if trace else None,
        http=http,
        tcp=tcp,
        capabilities={name: leash for name, (leash, _) in objects.items()},
        serve=serve,
        compile_time=compile_time,
        fetch=not no_fetch,
        packages=package,
        invoke=invoke,
    )
    try:
        if cid is not None:
            import asyncio

            from wetware.cli.interrupts import interruptible
            from wetware.cli.logs import show_warnings

            show_warnings()
            request = replace(request, program=asyncio.run(interruptible(lambda _: fetch(cid))))
        result = run_to_completion(request)
    except Exception as problem:
        with contextlib.suppress(CommandError):  # the original error matters more than the summary
            write_summary(json_file, as_command_error(problem).to_json())
        raise
    write_summary(json_file, result.to_json())
    return result


def bundle_code(code: str) -> bytes:
    """Return the program for `-c`. Like Python 3.14, it removes the code's common indentation."""
    from textwrap import dedent

    from wetware.wasm.python.bundle import MAIN_FILE_NAME, create_archive

    return create_archive({MAIN_FILE_NAME: dedent(code).encode(errors="surrogateescape")})


def _program_and_name(file: str, *, shell: bool) -> tuple[bytes | Path, str]:
    if shell:
        from wetware.sandbox.shell_source import shell_source
        from wetware.wasm.python.bundle import MAIN_FILE_NAME, create_archive

        return create_archive({MAIN_FILE_NAME: shell_source(file).encode()}), "shell"
    if file == "-":
        return read_program(sys.stdin.buffer), "stdin"
    return Path(file), Path(file).name or Path(file).absolute().name


def write_summary(file: TextIO | None, content: dict[str, object]) -> None:
    """Write the run's summary or error to the `--json-file`, if that option was given.

    Raises:
        CommandError: the summary cannot be written, for example on a full disk.
    """
    if file is not None:
        import json

        try:
            json.dump(content, file, indent=2)
            file.write("\n")
            file.flush()
        except OSError as problem:
            raise CommandError(f"cannot write the summary to {file.name}: {problem.strerror}") from None


def print_rpc_trace_line(line: str) -> None:
    """Print one RPC message of the program, with its sender."""
    sender, _, message = line.partition(" ")
    # Error texts come from the program, and a terminal would interpret escape sequences in them.
    plain = "".join(c if c.isprintable() else " " for c in message)
    sys.stderr.write(f"ww: trace: {'program' if sender == 'got' else 'host'}: {plain}\n")
    sys.stderr.flush()


def read_program(stream: BinaryIO) -> bytes:
    """Read a program from stdin. Input is treated as Python unless it is recognized as another format.

    Raises:
        click.UsageError: stdin is a terminal, or exceeds the maximum program size.
    """
    if stream.isatty():
        raise click.UsageError("cannot read the program from a terminal; pipe it in: ww run - < FILE")
    program = stream.read(MAX_PIPED_PROGRAM_BYTES + 1)
    if len(program) > MAX_PIPED_PROGRAM_BYTES:
        raise click.UsageError(f"the program on stdin is too large (maximum {MAX_PIPED_PROGRAM_BYTES} bytes)")
    from wetware.wasm.binary.module import ModuleKind, kind_of

    return _bundle_if_python_source(program) if kind_of(program) is ModuleKind.OTHER else program


def _bundle_if_python_source(content: bytes) -> bytes:
    """Bundle source text as a Python program. Return other content unchanged, for the loader to reject."""
    from wetware.base.text import to_utf8
    from wetware.wasm.binary.file_types import SNIFF_BYTES, may_be_python
    from wetware.wasm.python.bundle import MAIN_FILE_NAME, create_archive

    source = to_utf8(content)
    return create_archive({MAIN_FILE_NAME: source}) if may_be_python(source[:SNIFF_BYTES]) else content
