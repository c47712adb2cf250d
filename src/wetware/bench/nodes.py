"""Starts nodes as separate processes that connect only to each other.

Invariants:

1. They listen on loopback and have their own runtime and data directories, and thus their own cluster. The
   user's nodes and keys are never touched. Only the cache of compiled programs is shared.
2. Each node is stopped by its pid, even if the measurement fails.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import signal
import sys
import tempfile
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from wetware.client.remote import RemoteNode
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.errors import LocalError
from wetware.wasm.system.engine_library import LIBRARY_VARIABLE

__all__ = ["MODES", "Fleet", "StartedNode", "started_nodes", "stop_process"]

MODES: Final = ("confined", "shared")
"""The isolation of the programs: the default, which gives them workers, or the node's own process."""
_OBSERVED_NODE_SCRIPT: Final = """
import sys
from pathlib import Path
from wetware.bench.observed_node import Observer
from wetware.cli.main import main
Observer(Path(sys.argv[1])).start()
main(sys.argv[2:])
"""
_START_TIMEOUT_SECONDS: Final = 60.0
"""The time, in seconds, that nodes have to start and find each other."""


@dataclass(frozen=True, slots=True)
class StartedNode:
    """A node and its operating-system pid."""

    pid: int
    remote: RemoteNode


@dataclass(frozen=True, slots=True)
class Fleet:
    """The nodes started for a benchmark, and the environment variables with which clients find them."""

    nodes: Sequence[StartedNode]
    environment: Mapping[str, str]


@contextlib.asynccontextmanager
async def started_nodes(
    options: Sequence[Sequence[str]], observed: Sequence[Path] = (), *, is_shared: bool = False
) -> AsyncIterator[Fleet]:
    """Start nodes and wait until they see each other.

    Args:
        options: the options of `ww start` for each node.
        observed: for each node, the file to which `observed_node.py` writes its observations. By default, the
            nodes are not observed.
        is_shared: whether the nodes run programs without a mode in their own processes.
    """
    async with contextlib.AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        kept = {name: value for name, value in os.environ.items() if not name.startswith(("WW_", "_WW"))}
        kept |= {name: os.environ[name] for name in ("WW_CACHE", LIBRARY_VARIABLE) if name in os.environ}
        kept["WW_ISOLATION"] = "shared" if is_shared else ""
        runtime = folder / "run"
        environment = {**kept, "WW_RUNTIME": str(runtime), "WW_DATA": str(folder / "data")}
        pids = {}
        async with _enforce_start_timeout():
            for number, given in enumerate(options):
                program = (
                    ["-c", _OBSERVED_NODE_SCRIPT, str(observed[number])] if observed else ["-m", "wetware"]
                )
                process = await asyncio.create_subprocess_exec(
                    *(sys.executable, *program, "start", "--json", "--listen", "127.0.0.1:0", *given),
                    env=environment,
                    stdin=DEVNULL,
                    stdout=PIPE,
                    stderr=DEVNULL,
                )
                stack.push_async_callback(stop_process, process)
                pids[await _peer(process)] = process.pid
            client = await stack.enter_async_context(
                connect(
                    runtime=RuntimeDirectory(runtime), key=ephemeral_key(), timeout=_START_TIMEOUT_SECONDS
                )
            )
            while len(await client.nodes()) < len(options):  # noqa: ASYNC110 - a view tells of no change
                await asyncio.sleep(0.05)
            nodes = [StartedNode(pid, await client.at(peer)) for peer, pid in pids.items()]
        yield Fleet(nodes, environment)


@contextlib.asynccontextmanager
async def _enforce_start_timeout() -> AsyncIterator[None]:
    try:
        async with asyncio.timeout(_START_TIMEOUT_SECONDS):
            yield
    except TimeoutError:
        raise LocalError(
            f"the benchmark nodes did not discover each other within {_START_TIMEOUT_SECONDS:g} seconds"
        ) from None


async def _peer(process: Process) -> str:
    assert process.stdout is not None
    line = await process.stdout.readline()
    if not line:
        raise LocalError("a benchmark node did not start; run `ww doctor` to find the cause")
    return str(json.loads(line)["peer"])


async def stop_process(process: Process, number: int = signal.SIGTERM) -> None:
    """Signal a benchmark process to stop, and wait for it. Kill the process if it ignores the signal."""
    if process.returncode is None:
        # `Process.terminate` could reap the process before asyncio does, which causes a warning.
        with contextlib.suppress(ProcessLookupError):
            os.kill(process.pid, number)
    try:
        async with asyncio.timeout(15):
            await process.communicate()  # also reads the rest of its log
    except TimeoutError:
        process.kill()
        await process.wait()
