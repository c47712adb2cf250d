"""`ww actor register`, and the loading of a class from `FILE:CLASS`, which `ww apply` shares."""

from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import sys
import traceback
from pathlib import Path
from typing import TYPE_CHECKING, Unpack, cast

import click

from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options, cluster_connection, where_option
from wetware.cli.options import DURATION_TYPE, limit_arguments_from_options, limit_options
from wetware.cli.work.options import pop_work_options, work_options
from wetware.cli.work.service import MAX_REPLICAS, ServiceResult
from wetware.errors import LocalError
from wetware.spawn.options import Kind

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from types import ModuleType

    from wetware.cli.gateway.operator import ClientOptions
    from wetware.cluster_client import ClusterClient
    from wetware.durable_actors.client import ActorClassSpec
    from wetware.durable_actors.deployment import Deployment

    class _RegisterOptions(ActorClassSpec, total=False):
        name: str
        replicas: int
        where: Sequence[str]
        turn_timeout: float


__all__ = ["class_arguments", "load_deployment", "register", "split_class"]


def split_class(text: str, default: str = "") -> tuple[str, str]:
    """Split `FILE:CLASS`. Without a class, return `default` for it."""
    file, colon, name = text.rpartition(":")
    return (file, name) if colon and name.isidentifier() else (text, default)


@contextlib.contextmanager
def _imported(path: Path) -> Iterator[ModuleType]:
    """Import a file for the duration of the block, so that another folder can use the same module names."""
    name = path.stem
    spec = importlib.util.spec_from_file_location(name, path) if path.suffix == ".py" else None
    if spec is None or spec.loader is None or not path.is_file():
        raise LocalError(f"there is no Python file {str(path)!r}: write FILE.py:CLASS")
    if not name.isidentifier() or name in sys.modules or name in sys.stdlib_module_names:
        raise LocalError(f"cannot import {path.name}, since {name!r} is not a free module name: rename it")
    before = set(sys.modules)
    wrote_no_bytecode = sys.dont_write_bytecode
    sys.dont_write_bytecode = True  # a cache could hide an edit that was made within the same second
    sys.path.insert(0, str(path.parent))
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    try:
        try:
            with contextlib.redirect_stdout(sys.stderr):  # stdout is for the command's result
                spec.loader.exec_module(module)
        except (Exception, SystemExit) as error:  # noqa: BLE001 - the user's code
            frames = [
                each for each in traceback.extract_tb(error.__traceback__) if each.filename == str(path)
            ]
            line = f", line {frames[-1].lineno}" if frames else ""
            raise LocalError(f"cannot import {path.name}{line}: {type(error).__name__}: {error}") from None
        yield module
    finally:
        sys.dont_write_bytecode = wrote_no_bytecode
        sys.path.remove(str(path.parent))
        for loaded in sys.modules.keys() - before:
            # Not every file below the folder: a virtual environment may be there.
            top = path.parent / loaded.partition(".")[0]
            file = Path(getattr(sys.modules[loaded], "__file__", None) or "")
            if file == top.with_suffix(".py") or file.is_relative_to(top):
                del sys.modules[loaded]


def _class_in(module: ModuleType, name: str) -> type:
    if not isinstance(found := getattr(module, name, None), type):
        raise LocalError(f"{module.__name__}.py has no class {name!r}: write FILE.py:CLASS")
    return found


async def class_arguments(client: ClusterClient, given: dict[str, object]) -> dict[str, object]:
    """Convert the options of `register` to the arguments of `load_deployment`, without the empty ones."""
    found = {name: given.pop(name) for name in ("replicas", "where", "turn_timeout", "errors")}
    found |= await pop_work_options(client, given, Kind.DURABLE_ACTOR)
    found["limits"] = limit_arguments_from_options(given)
    return {name: value for name, value in found.items() if value}


async def load_deployment(path: Path, class_name: str, arguments: Mapping[str, object]) -> Deployment:
    """Import a class, and build its version. `errors` has names, and other `arguments` are `register`'s."""
    from wetware.durable_actors.client import build_deployment

    options = dict(arguments)
    names = cast("Sequence[str]", options.pop("errors", ()))
    with _imported(path) as module:
        errors = [_class_in(module, each) for each in names]
        kind = _class_in(module, class_name)
        return await build_deployment(kind, errors=errors, **cast("_RegisterOptions", options))


@click.command(short_help="Deploy or update a class.", epilog="Example: ww actor register cart.py:Cart")
@click.argument("target", metavar="FILE:CLASS")
@click.option("--name", allow_from_autoenv=False, help="The name of its stored keys; by default the class's.")
@click.option(
    "--replicas", type=click.IntRange(1, MAX_REPLICAS), help="The number of replicas; 1 for a new class."
)
@where_option
@click.option("--turn-timeout", type=DURATION_TYPE, help="The time limit of a call; 5m by default.")
@click.option(
    "--error",
    "errors",
    metavar="CLASS",
    multiple=True,
    help="An exception class of FILE whose fields reach the callers. Repeatable.",
)
@work_options(Kind.DURABLE_ACTOR)
@limit_options
@client_options
@json_option
def register(*, target: str, name: str | None, **given: object) -> ServiceResult:
    """Deploy or update CLASS from the Python file FILE, and wait until its calls run this code.

    Its keys keep their states. FILE is imported on this machine, outside a sandbox. Repeat all options:
    none but --replicas is inherited from the previous version.
    """
    from wetware.cli.waiting import WaitIndicator

    file, class_name = split_class(target)
    if not class_name:
        raise click.UsageError(f"invalid class {target!r}: write FILE:CLASS, such as cart.py:Cart")
    path = Path(file).absolute()
    connection = {key: given.pop(key) for key in ("peers", "ns", "cluster_key", "timeout")}

    async def deploy(**options: Unpack[ClientOptions]) -> ServiceResult:
        async with cluster_connection(reconnect=True, **options) as client:
            arguments = await class_arguments(client, given) | {"name": name}
            deployment = await load_deployment(path, class_name, arguments)
            with WaitIndicator() as waiting:
                waiting.begin(f"waiting for {deployment.name}; it starts even if you stop waiting", after=1.0)
                await client.actors._deploy(deployment)  # noqa: SLF001 - `register`, for a class that is built
            return ServiceResult(await (await client.service(deployment.name)).state())

    return asyncio.run(deploy(**cast("ClientOptions", connection)))
