"""E2B's routes that create, list, pause and kill sandboxes."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Final, Literal, TypeVar
from urllib.parse import parse_qsl, unquote

from fastapi import APIRouter, Request
from pydantic import AwareDatetime, Field, TypeAdapter
from pydantic.dataclasses import dataclass
from starlette.responses import Response

from wetware.gateway.caller import caller_of
from wetware.gateway.e2b.common import CAMEL_CASE, HOME, Strings, answer, parse, timestamp, unsupported
from wetware.gateway.errors import HttpError
from wetware.tokens.templates import DEFAULT_TEMPLATE

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kept.client import KeptSandbox
    from wetware.kept.records import SandboxInfo

__all__ = ["router"]

_T = TypeVar("_T")

router = APIRouter(include_in_schema=False)

_PROTOCOL_VERSION: Final = "0.5.7"
"""Clients choose their features by it. A later one would promise metadata on files."""
_DEFAULT_SECONDS: Final = 300
_PAGE: Final = 100
_HARMLESS: Final[dict[str, tuple[object, ...]]] = {
    "autoPauseMemory": (True,),
    "autoResume": ({"enabled": True}, {"enabled": False}),
    "memory": (True,),
    "network": ({"allowPublicTraffic": True}, {"allowPublicTraffic": False}),
    "requireHealthyGuest": (True, False),
    "secure": (True, False),
}
"""The values of options that can be ignored. To ignore any other could drop a restriction in silence."""


@dataclass(config=CAMEL_CASE)
class _NewSandbox:
    template: str = Field(default="", alias="templateID")
    timeout: float = _DEFAULT_SECONDS
    auto_pause: bool = False
    internet: bool | None = Field(default=None, alias="allow_internet_access")
    metadata: Strings | None = None
    env_vars: Strings | None = None


@dataclass
class _Timeout:
    timeout: float = _DEFAULT_SECONDS


@dataclass(config=CAMEL_CASE)
class _Query:
    metadata: str = ""
    template: str | None = None
    started_after: AwareDatetime | None = None
    order: Literal["asc", "desc"] = "desc"
    next_token: str = Field(default="", pattern=r"^([0-9.]{18}[a-z0-9]{20})?$")
    limit: int = Field(default=_PAGE, ge=1)


_NEW_SANDBOX: Final = TypeAdapter(_NewSandbox)
_TIMEOUT: Final = TypeAdapter(_Timeout)
_QUERY: Final = TypeAdapter(_Query)
_FIELDS: Final = TypeAdapter(dict[str, object])


async def _options(request: Request, form: TypeAdapter[_T], *supported: str) -> _T:
    body = await request.body()
    for name, value in parse(_FIELDS, body).items():
        if name not in supported and value not in (None, {}, [], *_HARMLESS.get(name, ())):
            raise unsupported(
                f"a template sets all limits and grants; the option {name!r:.40} with this value"
            )
    return parse(form, body)


def _sandbox(request: Request, sandbox_id: str) -> KeptSandbox:
    return caller_of(request).session.sandboxes[sandbox_id]


def _template(name: str) -> str:
    return name or DEFAULT_TEMPLATE


def _state(info: SandboxInfo) -> str:
    return "paused" if info.paused else "running"


def _describe(info: SandboxInfo) -> dict[str, object]:
    return {
        "sandboxID": info.id,
        "templateID": _template(info.template),
        "alias": _template(info.template),
        "clientID": "wetware",
        "envdVersion": _PROTOCOL_VERSION,
        "state": _state(info),
        "startedAt": timestamp(info.created),
        "endAt": timestamp(info.expires or None),
        "cpuCount": 1,
        "memoryMB": info.memory >> 20,
        "diskSizeMB": 0,  # files are in memory
        "metadata": {**info.metadata, **({"wetware.notice": info.notice} if info.notice else {})},
        "lifecycle": {"onTimeout": info.on_timeout, "autoResume": True},
        "pausedRetentionSeconds": None,
        "expiresAt": None,
    }


def _with_access(request: Request, info: SandboxInfo, status: int = 200) -> Response:
    caller = caller_of(request)
    token = caller.access_token(info.id)
    # Without a domain, a client would build the addresses of ports from its vendor's.
    domain = caller.settings.domain or f"localhost:{request.scope['server'][1]}"
    return answer(
        {**_describe(info), "envdAccessToken": token, "trafficAccessToken": token, "domain": domain}, status
    )


@router.post("/sandboxes")
@router.post("/v2/sandboxes")
async def _create(request: Request) -> Response:
    given = await _options(
        request,
        _NEW_SANDBOX,
        "templateID",
        "timeout",
        "autoPause",
        "metadata",
        "envVars",
        "allow_internet_access",
    )
    session, template = caller_of(request).session, _template(given.template)
    if given.internet is False and await session.call("has_network", template=template):
        raise unsupported(f"withdrawing the network or the objects that the template {template!r:.60} grants")
    info = await session.sandboxes.create(
        template,
        key=request.headers.get("idempotency-key", ""),
        env={"HOME": HOME, **(given.env_vars or {}), "PWD": HOME},
        metadata=given.metadata,
        timeout=given.timeout,
        on_timeout="pause" if given.auto_pause else "kill",
    )
    return _with_access(request, info, 201)


def _position(info: SandboxInfo) -> str:
    return f"{info.created:018.6f}{info.id}"


def _matcher(query: _Query, states: list[str]) -> Callable[[SandboxInfo], bool]:
    labels = [
        (unquote(name), unquote(value)) for name, value in parse_qsl(query.metadata, keep_blank_values=True)
    ]
    last = query.next_token
    return lambda info: (
        _state(info) in states
        and all(info.metadata.get(name) == value for name, value in labels)
        and (query.template is None or _template(query.template) == _template(info.template))
        and (query.started_after is None or round(info.created, 6) >= query.started_after.timestamp())
        and (not last or (_position(info) < last if query.order == "desc" else _position(info) > last))
    )


@router.get("/v2/sandboxes")
async def _list(request: Request) -> Response:
    query = parse(_QUERY, json.dumps(dict(request.query_params)).encode())
    matches = _matcher(
        query, (",".join(request.query_params.getlist("state")) or "running,paused").split(",")
    )
    sandboxes, limit, after = caller_of(request).session.sandboxes, min(query.limit, _PAGE), ""
    found: list[SandboxInfo] = []
    while page := await sandboxes.list(after=after, limit=_PAGE):  # ordered by id, so all must be seen
        found = sorted([*found, *filter(matches, page)], key=_position, reverse=query.order == "desc")[
            : limit + 1
        ]
        after = page[-1].id
    response = answer([_describe(each) for each in found[:limit]])
    if len(found) > limit:
        response.headers["x-next-token"] = _position(found[limit - 1])
    return response


@router.get("/sandboxes/{sandbox_id}")
async def _get(request: Request, sandbox_id: str) -> Response:
    return _with_access(request, await _sandbox(request, sandbox_id).info())


@router.delete("/sandboxes/{sandbox_id}")
async def _kill(request: Request, sandbox_id: str) -> Response:
    await _sandbox(request, sandbox_id).kill()
    return Response(status_code=204)


@router.post("/sandboxes/{sandbox_id}/timeout")
async def _set_timeout(request: Request, sandbox_id: str) -> Response:
    await _sandbox(request, sandbox_id).set_timeout((await _options(request, _TIMEOUT, "timeout")).timeout)
    return Response(status_code=204)


@router.post("/sandboxes/{sandbox_id}/pause")
async def _pause(request: Request, sandbox_id: str) -> Response:
    await _options(request, _FIELDS)
    if not await _sandbox(request, sandbox_id).pause(force=True):
        raise HttpError(409, "the sandbox is already paused")
    return Response(status_code=204)


@router.post("/sandboxes/{sandbox_id}/connect")
@router.post("/sandboxes/{sandbox_id}/resume")
@router.post("/v2/sandboxes/{sandbox_id}/connect")
async def _connect(request: Request, sandbox_id: str) -> Response:
    seconds, sandbox = (await _options(request, _TIMEOUT, "timeout")).timeout, _sandbox(request, sandbox_id)
    before = await sandbox.info()
    # A second client must not shorten the life of a sandbox that the first one uses.
    renew = before.paused or before.expires_within(seconds)
    return _with_access(
        request, await sandbox.resume(seconds) if renew else before, 201 if before.paused else 200
    )


async def _refuse(request: Request) -> Response:
    """Refuse one of E2B's other routes. Its clients would take a 404 for a missing object."""
    raise unsupported(f"{request.method} {request.scope['path']}")


for _prefix in ("sandboxes", "templates", "snapshots", "volumes", "secrets", "v2/", "v3/", "unstable/"):
    router.add_route(f"/{_prefix}{{rest:path}}", _refuse, ["GET", "POST", "PUT", "PATCH", "DELETE"])
