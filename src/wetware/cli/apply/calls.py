"""Translates a declaration into the API call that its command would make."""

from __future__ import annotations

import contextlib
import inspect
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from wetware.base.text import decode_text
from wetware.cli.apply.application_file import OPTION_KINDS
from wetware.cli.apply.compilation import check_program, check_snippet
from wetware.cli.work.actor_class import class_arguments, load_deployment, split_class
from wetware.cli.work.options import read_input, source_spec
from wetware.cli.work.service import build_service_spec
from wetware.durable_actors.deployment import Deployment, ServiceDeployer
from wetware.durable_actors.written_grant import WrittenGrant
from wetware.errors import LocalError
from wetware.services.blobs.client import Blobs
from wetware.spawn.options import Kind, parse
from wetware.work.dry_run import DryRunAccess
from wetware.work.functions import Functions
from wetware.work.jobs import Jobs
from wetware.work.ownership import Part
from wetware.work.services import Service

if TYPE_CHECKING:
    from collections.abc import Collection

    from wetware.cli.apply.application_file import Declaration
    from wetware.cluster_client import ClusterClient
    from wetware.work.access import Access

__all__ = ["Call", "prepare_call"]


@dataclass(frozen=True, slots=True)
class Call:
    """The idempotent call that creates or updates a part.

    Attributes:
        part: the part.
        arguments: the call's keyword arguments.
        uploads: the local directories to upload first, by their paths in the guest.
        actor_class: for a class of durable actors, its version, whose `options` are `arguments`.
    """

    part: Part
    arguments: dict[str, Any]
    uploads: dict[str, Path]
    actor_class: Deployment | None = None

    def secrets(self, keys: Collection[str]) -> list[tuple[str, str]]:
        """Return the key and the name of each secret that the part uses. Its table has these `keys`."""
        variable = "secret" if "secret" in keys else "secrets"
        header = "http_secret" if "http_secret" in keys else "secret_headers"
        hosts = (self.arguments.get("secret_headers") or {}).values()
        return [
            *((variable, name) for name in (self.arguments.get("secrets") or {}).values()),
            *((header, name) for headers in hosts for name in headers.values()),
        ]

    def granted_parts(self) -> dict[Part, str]:
        """Return the queues, services and classes that the part gets as capabilities, each with its noun."""
        parts = {}
        for each in self.arguments.get("capabilities", {}).values():
            if isinstance(each, Jobs | Service):
                kind = "queue" if isinstance(each, Jobs) else "service"
                parts[Part(kind, each.name)] = kind
            elif isinstance(each, WrittenGrant):
                parts[Part("service", str(each.stored["name"]))] = "class"
        return parts

    async def send(self, client: ClusterClient, access: Access, *, restart: bool = False) -> Service | None:
        """Make the call. For a service, return the handle whose `ready` reports the outcome."""
        if self.actor_class is not None:
            options = parse(Kind.DURABLE_ACTOR, self.arguments, "register")
            return await _send_class(
                client, access, self.actor_class._replace(options=options), restart=restart
            )
        (kind, name, queue), arguments = self.part, dict(self.arguments)
        for guest, host in self.uploads.items():
            cid = await access.blobs(partial(Blobs.put, content=host, pin=False))
            arguments["dirs"] = {**(arguments.get("dirs") or {}), guest: cid}
        if kind == "service":
            service = Service(access, name)
            await (service.update if restart else service.run)(**arguments)
            return service
        if kind == "queue":
            await Jobs(access, name).use(**arguments)
        elif kind == "schedule":
            await Jobs(access, queue).schedule(name, **arguments)
        else:
            await Functions(access).register(name=name, **arguments)
        return None


async def _send_class(
    client: ClusterClient, access: Access, deployment: Deployment, *, restart: bool
) -> Service:
    async def create() -> None:
        if not isinstance(access, DryRunAccess):
            await client.actors._create(deployment.name)  # noqa: SLF001 - a step of `register`

    before = await Service(access, deployment.name).state() if restart else None
    service = await ServiceDeployer(access).start(deployment, create)
    if before is not None and before.version == (await service.state()).version:
        await service.restart()
    return service


async def _prepare_class(client: ClusterClient, declared: Declaration, folder: Path) -> Call:
    file, class_name = split_class(declared.program, declared.part.name)
    with contextlib.chdir(folder):
        arguments = await class_arguments(client, dict(declared.options))
        for name, value in declared.arguments.items():
            arguments[name] = _merged(name, arguments.get(name), value)
        deployment = await load_deployment(
            folder / file, class_name, arguments | {"name": declared.part.name}
        )
    return Call(declared.part, dict(deployment.options.given), {}, deployment)


async def prepare_call(client: ClusterClient, declared: Declaration, folder: Path) -> Call:
    """Build the call for a declaration whose paths are relative to `folder`. This changes nothing."""
    kind, given = declared.part.kind, dict(declared.options)
    if kind == "schedule":
        return Call(declared.part, {**given, "item": declared.item}, {})
    if declared.kind == "actor":
        return await _prepare_class(client, declared, folder)
    directories, given["directories"] = given["directories"], ()
    if any(each.writable for each in directories):
        raise LocalError("an uploaded dir is read-only: remove :rw")
    path, source = folder / declared.program, ""
    if kind == "function" or (kind == "queue" and _is_script(path)):
        source = await check_snippet(client, _read_source(path), path.name)
    else:
        await check_program(client, path, given.get("app") or "")
    with contextlib.chdir(folder):
        if kind == "service":
            given["arguments"] = declared.words.get("args", [])
            given["max_surge"] = given["max_surge"] or 0  # None would keep the cluster's setting
            arguments = {"replicas": given.pop("replicas")}
            arguments |= await build_service_spec(client, str(path), given)
        else:
            given["fetch_packages"] = not given.pop("no_fetch")
            named = inspect.signature(Jobs.use if kind == "queue" else Functions.register).parameters
            arguments = {name: given.pop(name) for name in named if name in given}
            arguments |= await source_spec(client, given, OPTION_KINDS[kind])
    for name, value in declared.arguments.items():
        arguments[name] = _merged(name, arguments.get(name), value)
    uploads = {each.guest: folder / each.host for each in directories}
    _merged("dirs", arguments.get("dirs"), uploads)
    if kind == "function":
        arguments |= {"function": source, "filename": declared.program}
    elif kind == "queue":
        arguments["program"] = source if _is_script(path) else path
    return Call(declared.part, arguments, uploads)


def _merged(name: str, from_options: object, given: object) -> object:
    """Combine the two spellings of an argument, such as `memory` and `limits`. Raises `LocalError`."""
    if isinstance(from_options, dict) and isinstance(given := given or {}, dict):
        if twice := from_options.keys() & given.keys():
            raise LocalError(f"{name} sets {min(twice)}, which another key also sets: remove one")
        return from_options | given
    if isinstance(from_options, list) and isinstance(given := given or [], list):
        return from_options + given
    return given


def _is_script(path: Path) -> bool:
    return path.suffix == ".py" and not path.is_dir()


def _read_source(path: Path) -> str:
    return decode_text(read_input(str(path)), path.name, python=True)
