"""`ww cluster run`: run a program on cluster nodes as if it ran locally.

Invariants:

1. The program runs on a node, and its output is streamed here. Unless detached, it is killed when this
   command exits for any reason, or when the connection to the entry node is lost. In the second case the user
   gets a hint about `--detach`.
2. The first Ctrl-C (or SIGTERM, SIGHUP) kills the program and waits for it to exit. A second signal, or two
   seconds without an exit, ends this command; closing the connection then kills the program.
3. Exit codes are the same as for `ww run`. With several processes, the exit code is the first non-zero one,
   in placement order.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.base.uninterrupted import shield
from wetware.cli.app import json_option
from wetware.cli.attach import drain, forward_stdin, kill, print_site_address, stream_output_until_exit
from wetware.cli.cluster.node_selection import choose_nodes
from wetware.cli.cluster.run_results import DetachedProcesses, ExitedProcesses
from wetware.cli.cluster.uploaded_directories import UploadedDirectories
from wetware.cli.completing import complete_node
from wetware.cli.connection_options import client_options, where_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.interrupts import SIGNALS, Interrupts, interruptible
from wetware.cli.options import (
    GRANT_TYPE,
    PROGRAM_TYPE,
    VOLUME_TYPE,
    environment_options,
    isolation_options,
    limit_arguments_from_options,
    limit_options,
    pop_environment_options,
    pop_isolation_options,
    python_options,
    stdin_option,
    warn_of_hidden_mounts,
)
from wetware.cli.script_packages import bundle_script_packages
from wetware.cli.serving import pop_serving_options, serving_options
from wetware.errors import LimitError, NotRunnableError, WetwareError
from wetware.process.reasons import NodeLost

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.admin.fleet import Fleet
    from wetware.admin.nodes import NodeRow
    from wetware.cli.options import VolumeGrant
    from wetware.client.remote import RemoteNode, RemoteProcess
    from wetware.process.reasons import ExitReason
    from wetware.schema.core_capnp import Volume
    from wetware.services.blobs.program_source import ProgramSource
    from wetware.wasm.binary.cid import Cid

__all__ = ["run"]

MAX_PROCESSES = 10_000
"""The maximum number of processes that one command starts."""
SPAWN_TIMEOUT_SECONDS = 600.0
"""Time for a node to fetch and compile a program.

A dead node is noticed sooner, when its connection drops.
"""
WAIT_NOTICE_DELAY_SECONDS = 1.0
"""Delay before the user is told why the command is waiting."""


@click.command(
    context_settings={"allow_interspersed_args": False},
    options_metavar="[OPTIONS]",
    epilog="Example: ww cluster run --spread 9 --where gpu=yes prog.wasm",
    short_help="Run a program on a node of the cluster.",
)
@click.argument("file", type=PROGRAM_TYPE)
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
@python_options
@click.option(
    "--on",
    metavar="NODE",
    shell_complete=complete_node,
    help="Run on this node: a host, a meta name, or a node id prefix.",
)
@click.option(
    "--spread",
    type=click.IntRange(1, MAX_PROCESSES),
    metavar="N",
    help="Run N instances, spread evenly over the nodes.",
)
@where_option
@click.option("--detach", "-d", is_flag=True, help="Run in the background and print the process address.")
@environment_options
@click.option(
    "--dir",
    "directories",
    type=GRANT_TYPE,
    metavar="HOST[:GUEST]",
    multiple=True,
    help="Copy a local directory to the node, read-only; data that the node already has is not sent again. "
    "Repeatable.",
)
@click.option(
    "--volume",
    "volumes",
    type=VOLUME_TYPE,
    metavar="VOLUME[:GUEST][:rw]",
    multiple=True,
    help="Mount one of the node's volumes, read-only unless it ends in :rw. Repeatable.",
)
@click.option(
    "--grant",
    "granted",
    type=click.Choice(["executor", "cluster", "all"]),
    help="Grant an executor for spawning programs, with access to its own processes or to all that you can "
    "access. With cluster, it can spawn its own processes on any node.",
)
@click.option("--cap-store", is_flag=True, help="Grant the node's capability store.")
@click.option("--blobs", is_flag=True, help="Grant the node's blob store, with your access rights.")
@click.option("--network", is_flag=True, help="Grant the HTTP and TCP access that you have on the node.")
@click.option(
    "--original",
    is_flag=True,
    help="Follow the conventions of the Go Wetware middleware: pass PID, parent and CID before the "
    "arguments, and grant the view, executor and capability store.",
)
@serving_options
@isolation_options
@stdin_option
@limit_options
@click.option(
    "--no-fetch",
    is_flag=True,
    help="Do not download the packages listed in a Python file's `# /// script` block.",
)
@click.option("--raw-output", is_flag=True, help="Pass escape sequences through to the terminal.")
@client_options
@json_option
def run(
    *,
    file: str,
    on: str | None,
    spread: int | None,
    where: tuple[str, ...],
    peers: tuple[str, ...],
    ns: str,
    cluster_key: Path | None,
    timeout: float,
    **given: Any,
) -> ExitedProcesses | DetachedProcesses:
    """Run FILE (.wasm, .wat, .py, or a folder; - reads it from stdin) on a node, with ARGUMENTS.

    FILE may also be the CID of a program that is cached on a node of the cluster.

    Without --on or --spread, the program runs on the first node reached or, with --where, on the least loaded
    matching node. Nodes that have the volumes and most of the directories' data are preferred.

    The program can access only what you grant here. Ctrl-C kills it. Exit codes are the same as for `ww run`.

    --json prints a summary as the last line of stderr, because stdout belongs to the program.
    """
    if on is not None and spread is not None:
        raise click.UsageError("--on and --spread cannot be used together")
    if given["detach"] and given["stdin"]:
        raise click.UsageError(
            "--detach and --stdin cannot be used together: a detached program has no input"
        )
    if file == "-" and given["stdin"]:
        raise click.UsageError("stdin cannot be both the program (FILE is -) and its input (--stdin)")
    reach = {"peers": peers, "ns": ns, "cluster_key": cluster_key, "timeout": timeout}
    job = _RunOptions(file, given)
    return asyncio.run(interruptible(lambda interrupts: _run(job, reach, on, spread, where, interrupts)))


class _RunOptions:
    """The program and the options of one `ww cluster run` command."""

    def __init__(self, file: str, given: dict[str, Any]) -> None:
        self.file = file
        self.is_code: bool = given.pop("code")
        self.packages: tuple[str, ...] = given.pop("package")
        self.name = "-c" if self.is_code else "stdin" if file == "-" else Path(file).name
        self.arguments: tuple[str, ...] = given.pop("arguments")
        self.environment: dict[str, str] = pop_environment_options(given)
        self.volumes: tuple[VolumeGrant, ...] = given.pop("volumes")
        self.directories = UploadedDirectories(directories := given.pop("directories"))
        warn_of_hidden_mounts(*self.volumes, *directories)
        self.original: bool = given.pop("original")
        self.granted: Literal["executor", "cluster", "all"] | None = given.pop("granted") or (
            "all" if self.original else None
        )
        self.cap_store: bool = given.pop("cap_store") or self.original
        self.network: bool = given.pop("network")
        self.blobs: bool = given.pop("blobs")
        self.detach: bool = given.pop("detach")
        self.stdin: bool = given.pop("stdin")
        self.raw: bool = given.pop("raw_output")
        self.fetch: bool = not given.pop("no_fetch")
        self.isolation = pop_isolation_options(given)
        self.serve = pop_serving_options(given)
        if self.serve is not None and self.stdin:
            raise click.UsageError(
                "--serve and --stdin cannot be used together: a web application has no input"
            )
        self.limits = limit_arguments_from_options(given)

    async def program(self) -> ProgramSource | Cid:
        """Read and hash the program, so that all nodes can share the result.

        If the FILE argument is a CID, return that CID instead.

        Raises:
            CommandError: the file does not exist, or is not a program.
        """
        from wetware.cli.loading import INSPECT_HINT, translate_load_errors
        from wetware.cli.program_by_cid import cid_of
        from wetware.cli.run import bundle_code, read_program
        from wetware.services.blobs.program_source import ProgramSource
        from wetware.wasm.loading.loader import program_bytes

        source: bytes | Path
        if self.is_code:
            source = bundle_code(self.file)
        elif not self.packages and (cid := cid_of(self.file)):
            return cid
        else:
            source = read_program(sys.stdin.buffer) if self.file == "-" else Path(self.file)
        source = await asyncio.to_thread(
            bundle_script_packages, source, self.name, self.packages, fetch=self.fetch
        )
        with translate_load_errors(self.name, lambda: INSPECT_HINT):
            return ProgramSource(await program_bytes(source))


async def _run(
    job: _RunOptions,
    reach: dict[str, Any],
    on: str | None,
    spread: int | None,
    where: tuple[str, ...],
    interrupts: Interrupts,
) -> ExitedProcesses | DetachedProcesses:
    from wetware.cli.fleet_connection import fleet
    from wetware.cli.program_by_cid import find_cache_with_program
    from wetware.wasm.binary.cid import Cid

    program = await job.program()
    cid = str(program if isinstance(program, Cid) else program.cid)
    async with fleet(**reach) as cluster:
        if isinstance(program, Cid):
            await find_cache_with_program(cluster, program)
        await job.directories.read()
        missing = await job.directories.missing_data_fractions(cluster, job.volumes) if on is None else None
        rows = choose_nodes(cluster, on, spread, where, missing)
        started = time.perf_counter()
        processes = await _spawn_all(cluster, rows, job, program)
        entry = cluster.client.connection
        if job.detach:
            if job.serve is not None:
                await asyncio.gather(*(print_site_address(process) for process in processes))
            short = [f"{p.pid}@{cluster.short[row.peer]}" for p, row in zip(processes, rows, strict=True)]
            return DetachedProcesses(cid, [process.address for process in processes], short)

        def kill_all() -> None:
            killing.extend(asyncio.ensure_future(kill(process)) for process in processes)

        killing: list[asyncio.Future[None]] = []
        interrupts.on_first = kill_all
        if job.serve is not None:
            killing += [asyncio.ensure_future(print_site_address(process)) for process in processes]
            interrupts.on_first = lambda: killing.extend(
                asyncio.ensure_future(drain(process)) for process in processes
            )
            from wetware.serving.settings import DRAIN_GRACE_SECONDS

            interrupts.exit_timeout += DRAIN_GRACE_SECONDS
        several = len(processes) > 1

        async def follow_until_exit(
            process: RemoteProcess, row: NodeRow
        ) -> tuple[str, NodeRow, float, ExitReason]:
            label = f"{process.pid}@{cluster.short[row.peer]}: " if several else ""
            reason = await stream_output_until_exit(process, label, raw=job.raw)
            if isinstance(reason, NodeLost) and process.node.through and entry.is_closed:
                reason = NodeLost(process.node.through)  # the program's own node may still be alive
            return process.address, row, time.perf_counter() - started, reason

        with forward_stdin(processes) if job.stdin else contextlib.nullcontext():
            ends = await asyncio.gather(
                *(follow_until_exit(process, row) for process, row in zip(processes, rows, strict=True))
            )
        for task in killing:
            task.cancel()
        code = 0 if interrupts.received is None else int(SIGNALS[interrupts.received])
        return ExitedProcesses(job.name, cid, ends, code)


async def _spawn_all(
    cluster: Fleet, rows: Sequence[NodeRow], job: _RunOptions, program: ProgramSource | Cid
) -> list[RemoteProcess]:
    """Start one process for each entry of `rows`, which may list a node several times.

    If any process fails to start, the others are killed.
    """
    from wetware.cli.render import note

    async def notify() -> None:
        await asyncio.sleep(WAIT_NOTICE_DELAY_SECONDS)
        note(f"waiting for {job.name} to be sent and compiled; each node caches the result")

    notifying = asyncio.create_task(notify())
    ready = {row.peer: asyncio.ensure_future(_prepare_node(cluster, row, job, program)) for row in rows}
    tasks = [asyncio.ensure_future(_spawn(cluster, row, job, program, ready[row.peer])) for row in rows]
    try:
        return await asyncio.gather(*tasks)
    except BaseException:
        for task in (*ready.values(), *tasks):
            task.cancel()
        await asyncio.gather(*ready.values(), return_exceptions=True)
        for done in await asyncio.gather(*tasks, return_exceptions=True):
            if not isinstance(done, BaseException):
                await kill(done)
        raise
    finally:
        notifying.cancel()


async def _prepare_node(
    cluster: Fleet, row: NodeRow, job: _RunOptions, program: ProgramSource | Cid
) -> RemoteNode:
    """Ask a node to fetch and compile the program. Return the node, connected directly if possible."""
    from wetware.cli.loading import INSPECT_HINT, translate_load_errors

    node = await cluster.client.at(row.peer)
    node.timeout = SPAWN_TIMEOUT_SECONDS
    with translate_load_errors(f"{_node_label(cluster, row)}: {job.name}", lambda: INSPECT_HINT):
        await node.prepare(program)
    node.timeout = cluster.timeout
    return node


def _node_label(cluster: Fleet, row: NodeRow) -> str:
    return f"{cluster.short[row.peer]} ({row.host})"


async def _spawn(
    cluster: Fleet,
    row: NodeRow,
    job: _RunOptions,
    program: ProgramSource | Cid,
    prepared: asyncio.Future[RemoteNode],
) -> RemoteProcess:
    from wetware import Limits

    label, node = _node_label(cluster, row), await shield(prepared)
    try:
        process = await (node.spawn if job.detach else node.spawn_streamed_run)(
            program,
            args=list(job.arguments),
            name=job.name,
            env=job.environment,
            limits=Limits(**job.limits),
            stdin="pipe" if job.stdin else "closed",
            stdout="capture" if job.detach else "pipe",
            stderr="capture" if job.detach else "pipe",
            dirs={
                **{each.guest: await _open_granted_volume(node, each) for each in job.volumes},
                **await job.directories.upload_to(node, label),
            },
            executor=True if job.granted == "executor" else job.granted or False,
            cap_store=job.cap_store,
            capabilities=(node.network if job.network else {})
            | ({"blobs": node.capability("blobs")} if job.blobs else {}),
            serve=job.serve,
            detached=job.detach,
            view=job.original,
            numbered=job.original,
            **job.isolation,
        )
    except LimitError as problem:
        raise CommandError(f"{label}: {problem}", exit_code=ExitCode.LIMIT) from None
    except WetwareError as problem:
        if problem.error_code != NotRunnableError.error_code:
            raise
        raise CommandError(f"{job.name}: {problem}", exit_code=ExitCode.NOT_RUNNABLE) from None
    return process


async def _open_granted_volume(node: RemoteNode, wanted: VolumeGrant) -> Volume:
    volume = node.volume(wanted.volume)
    for name in wanted.inside:
        volume = (await volume.directory(name=name)).volume
    return volume if wanted.writable else (await volume.read_only()).volume
