"""`ww sandbox create`, `exec`, `cp` and `forward`."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from functools import partial
from typing import TYPE_CHECKING, Literal, TypeVar, Unpack

import click

from wetware.admin.command_error import CommandError
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.exit_codes import ExitCode
from wetware.cli.gateway.operator import ClientOptions, Report, prefer_embedded_node
from wetware.cli.interrupts import Interrupts, interruptible
from wetware.cli.local_input import read_chunks, unused_input_hint
from wetware.cli.options import (
    DURATION_TYPE,
    SIZE_TYPE,
    environment_options,
    pop_environment_options,
)
from wetware.cli.render import note
from wetware.cli.results import SilentResult, Text
from wetware.cli.streams import Destination
from wetware.errors import BrokenError, RemoteError
from wetware.kept.records import NoSandboxError, SandboxInfo, StateLostError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.admin.health import ClusterHealth
    from wetware.kept.client import KeptSandbox
    from wetware.sandbox.commands import Command

__all__ = ["cp", "create", "exec_", "forward"]

T = TypeVar("T")
_Variables = tuple[dict[str, str], ...]


@click.command(epilog="Example: ww sandbox create --key ada --lifetime 1h")
@click.argument("template", default="")
@click.option("--key", default="", help="While a sandbox with this key exists, print its id and create none.")
@environment_options
@click.option("--metadata", metavar="NAME=VALUE", multiple=True, help="Add a label. Repeatable.")
@click.option("--lifetime", type=DURATION_TYPE, help="Time until it expires, such as 1h; by default never.")
@click.option("--on-expiry", type=click.Choice(["kill", "pause"]), help="What happens then; by default kill.")
@client_options
@json_option
def create(
    *,
    template: str,
    key: str,
    env: _Variables,
    env_file: _Variables,
    metadata: tuple[str, ...],
    lifetime: float | None,
    on_expiry: Literal["kill", "pause"] | None,
    **options: Unpack[ClientOptions],
) -> Report:
    """Start a kept sandbox from TEMPLATE or the default template, and print its id."""
    if invalid := [each for each in metadata if each.find("=") < 1]:
        raise click.UsageError(f"invalid --metadata {invalid[0]!r}: use NAME=VALUE")
    if on_expiry and lifetime is None:
        raise click.UsageError("--on-expiry needs --lifetime")

    async def send(_: Interrupts) -> SandboxInfo:
        async with cluster_connection(**prefer_embedded_node(options)) as client:
            return await client.sandboxes.create(
                template,
                key=key,
                env=pop_environment_options({"env": env, "env_file": env_file}),
                metadata=dict(each.split("=", 1) for each in metadata),
                timeout=lifetime,
                on_timeout=on_expiry or "kill",
            )

    info = asyncio.run(interruptible(send))
    if info.unapplied_env:
        note(f"the sandbox exists, and keeps its own values of {', '.join(info.unapplied_env)}")
    return Report(Text(info.id), {name: value for name, value in vars(info).items() if name != "losses"})


async def _find(health: ClusterHealth, sandbox: str) -> tuple[KeptSandbox, bool]:
    """Return a sandbox without waking it, and whether it belongs to the caller."""
    from wetware.admin.sandboxes import find_sandbox, sandboxes_of

    row = None
    with contextlib.suppress(RemoteError):  # an account may use sandboxes without the right to monitor them
        row = await find_sandbox(health, sandbox)
    is_own = row is None or row["account"] == health.account
    box = (await sandboxes_of(health, str(row["account"]) if row else health.account))[sandbox]
    return box, is_own


async def _open(health: ClusterHealth, sandbox: str) -> KeptSandbox:
    """Wake a sandbox, and report a loss of its state. Only its owner's command confirms that report."""
    from wetware.kept.client import RelayedSandbox

    box, is_own = await _find(health, sandbox)
    box = box if is_own else RelayedSandbox(box)
    try:
        await box.files.stat("/")
    except StateLostError as loss:
        if is_own:
            raise CommandError(str(loss), hint="nothing was done: repeat the command to continue") from None
    relayed = RelayedSandbox(box)
    relayed.losses = (await box.info()).losses
    if relayed.losses:
        note(relayed.notice)
        if is_own:
            await relayed.confirm()
    return box


def _use(
    sandbox: str, options: ClientOptions, work: Callable[[KeptSandbox], Awaitable[T]], *, wake: bool = True
) -> T:
    from wetware.admin.health import ClusterHealth
    from wetware.cli.fleet_connection import fleet

    async def send(interrupts: Interrupts) -> T:
        interrupts.exit_timeout = options["timeout"]  # a command outlives a client that has not killed it
        async with fleet(**prefer_embedded_node(options)) as cluster:
            health = ClusterHealth(cluster)
            return await work(await _open(health, sandbox) if wake else (await _find(health, sandbox))[0])

    try:
        return asyncio.run(interruptible(send))
    except NoSandboxError as error:
        raise CommandError(str(error), exit_code=ExitCode.NOT_FOUND, hint="see `ww sandbox ls`") from None
    except DisconnectedError as error:
        if error.error_code == "output-dropped":
            raise
        hint = "a command may still run, and a copy may be incomplete; `ww sandbox show` reports lost state"
        raise CommandError(f"the sandbox's node is unreachable: {error}", hint=hint) from None


async def _pass_input(command: Command, *, stdin: bool) -> None:
    with contextlib.suppress(BrokenError):  # it wants no more, or `wait` reports the failure
        if stdin:
            async with contextlib.aclosing(read_chunks()) as chunks:
                async for chunk in chunks:
                    await command.write(chunk)
        await command.close_stdin()


async def _pass_output(command: Command, *, raw: bool) -> int:
    streams = [Destination(each.buffer, raw=raw) for each in (sys.stdout, sys.stderr)]
    async for output in command:
        for stream, content in zip(streams, output, strict=True):
            if content:  # in a thread, or a full pipe would keep Ctrl-C from killing the command
                await asyncio.to_thread(stream.write, content)
    for stream in streams:
        stream.close()
    return await command.wait()


class _Exited(SilentResult):
    def __init__(self, code: int) -> None:
        self._code = code

    @property
    def exit_code(self) -> int:
        return self._code

    def to_json(self) -> dict[str, object]:
        return {"exit_code": self._code}


@click.command(
    "exec",
    context_settings={"allow_interspersed_args": False},
    epilog="Example: ww sandbox exec 20a08c5f219d6d2690c0 python report.py",
)
@click.argument("sandbox_id", metavar="ID")
@click.argument("words", metavar="COMMAND...", nargs=-1, type=click.UNPROCESSED)
@click.option("--cwd", metavar="PATH", help="The command's working directory; by default /.")
@environment_options
@click.option("-i", "--stdin", is_flag=True, help="Let the program read this command's standard input.")
@click.option("--raw-output", is_flag=True, help="Pass escape sequences through to the terminal.")
@client_options
@json_option
def exec_(
    *,
    sandbox_id: str,
    words: tuple[str, ...],
    cwd: str | None,
    env: _Variables,
    env_file: _Variables,
    stdin: bool,
    raw_output: bool,
    **options: Unpack[ClientOptions],
) -> SilentResult:
    """Run a program in a kept sandbox, with this command's stdout and stderr. Options go before ID.

    Ctrl-C kills the program. The exit code is the program's, or 126 if it cannot be started, or 127 if it or
    the sandbox does not exist.
    """
    argv = words[1:] if words[:1] == ("--",) else words
    if not argv or argv[0].startswith("-"):
        raise click.UsageError("a COMMAND must follow ID; options go before ID")
    variables = pop_environment_options({"env": env, "env_file": env_file})

    async def run(box: KeptSandbox) -> int:
        try:
            command = await box.commands.start(argv, cwd=cwd, env=variables)
        except OSError as error:
            code = ExitCode.NOT_FOUND if isinstance(error, FileNotFoundError) else ExitCode.NOT_RUNNABLE
            raise CommandError(error.strerror or str(error), exit_code=code) from None
        try:
            async with command, asyncio.TaskGroup() as tasks:
                feeding = tasks.create_task(_pass_input(command, stdin=stdin))
                status = await _pass_output(command, raw=raw_output)
                feeding.cancel()
        except ExceptionGroup as failed:
            raise failed.exceptions[0] from None
        return status

    code = _use(sandbox_id, options, run)
    if not stdin and (hint := unused_input_hint(was_wanted=False)):
        note(hint)
    return _Exited(code)


@click.command(epilog="Example: ww sandbox forward 20a08c5f219d6d2690c0 8000")
@click.argument("sandbox_id", metavar="ID")
@click.argument("port", type=click.IntRange(1, 65535))
@click.option("--local", type=click.IntRange(1, 65535), help="The local port; by default any free one.")
@client_options
def forward(
    *, sandbox_id: str, port: int, local: int | None, **options: Unpack[ClientOptions]
) -> SilentResult:
    """Make PORT of a kept sandbox reachable on 127.0.0.1, until Ctrl-C or the sandbox's end.

    Print the local address. Every user of this machine can connect to it. The sandbox is not woken.
    """
    from wetware.sandbox.ports import Forwards

    async def run(box: KeptSandbox) -> None:
        forwards = Forwards(box._ports, note)  # noqa: SLF001 - not public
        try:
            await box.info()
            click.echo(f"http://127.0.0.1:{await forwards.add(port, local or 0)}")
            await box._wait_until_deleted()  # noqa: SLF001 - not public
        finally:
            await forwards.close()

    _use(sandbox_id, options, run, wake=False)
    note("the sandbox has ended")
    return SilentResult()


def _split_place(text: str) -> tuple[str, str]:
    """Split `ID:PATH`. The id is empty for a local path."""
    sandbox, colon, path = text.partition(":")
    return (sandbox, path or "/") if colon and sandbox.isalnum() else ("", text)


@click.command(epilog="Example: ww sandbox cp data 20a08c5f219d6d2690c0:/data")
@click.argument("source", type=click.Path(readable=False))
@click.argument("target", type=click.Path(readable=False))
@click.option("--max-size", type=SIZE_TYPE, default="2GiB", help="The limit of a download; by default 2GiB.")
@client_options
@json_option
def cp(*, source: str, target: str, max_size: int, **options: Unpack[ClientOptions]) -> SilentResult:
    """Copy a file or directory into or out of a kept sandbox. Either SOURCE or TARGET is ID:PATH.

    If TARGET is a directory, SOURCE is copied into it; SOURCE/. copies only a directory's content. Symbolic
    links, special files and a `.git` that exists here are reported and skipped, and the exit code is then 1.
    """
    from wetware.cli.gateway.sandbox_copy import copy

    (from_id, source), (to_id, target) = _split_place(source), _split_place(target)
    if bool(from_id) == bool(to_id) or not (source and target):
        raise click.UsageError("give one ID:PATH and one local path; start that with ./ if it has a colon")
    if "-" in (source, target):
        raise click.UsageError("cannot copy stdin or stdout: use `ww sandbox exec ID cat PATH`, or write ./-")
    work = partial(copy, source=source, target=target, upload=bool(to_id), max_bytes=max_size)
    if skipped := _use(from_id or to_id, options, lambda box: work(box.files)):
        raise CommandError(f"not everything was copied ({skipped} skipped)", hint="to get it all, use tar")
    return SilentResult()
