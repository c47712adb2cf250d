"""E2B's routes that create, list, pause, fork and kill sandboxes."""

from __future__ import annotations

import contextlib
import json
from typing import TYPE_CHECKING, Final, Literal, TypeVar
from urllib.parse import parse_qsl, unquote

from fastapi import APIRouter, Request
from pydantic import AwareDatetime, Field, TypeAdapter
from pydantic.dataclasses import dataclass
from starlette.responses import Response

from wetware.errors import WetwareError
from wetware.gateway.access_log import note_access
from wetware.gateway.caller import caller_of
from wetware.gateway.e2b.common import CAMEL_CASE, HOME, Strings, answer, parse, timestamp, unsupported
from wetware.gateway.errors import HttpError, status_of
from wetware.kept.client import wire_timeout
from wetware.kept.records import SandboxBusyError, position_of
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
_MIN_REFRESH_SECONDS: Final = 15
_PAGE: Final = 100
_MAX_FORKS: Final = 20
_ALL_TRAFFIC: Final = ["0.0.0.0/0"]
_HARMLESS: Final[dict[str, tuple[object, ...]]] = {
    "autoPauseMemory": (True,),
    "autoResume": ({"enabled": True}, {"enabled": False}),
    "memory": (True,),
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
    network: dict[str, object] | None = None


@dataclass
class _Timeout:
    timeout: float = _DEFAULT_SECONDS


@dataclass(config=CAMEL_CASE)
class _Resumption(_Timeout):
    auto_pause: bool | None = None


@dataclass
class _Refresh:
    duration: float = 0


@dataclass
class _Forks(_Timeout):
    count: int = Field(default=1, ge=1, le=_MAX_FORKS)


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
_RESUMPTION: Final = TypeAdapter(_Resumption)
_REFRESH: Final = TypeAdapter(_Refresh)
_FORKS: Final = TypeAdapter(_Forks)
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
    return name.removesuffix(":default") or DEFAULT_TEMPLATE  # E2B's tag for the current build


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
        "endAt": timestamp(info.next_end or None),
        "cpuCount": 1,
        "memoryMB": info.memory >> 20,
        "diskSizeMB": 0,  # files are in memory
        "metadata": {**info.metadata, **({"wetware.notice": info.notice} if info.notice else {})},
        "lifecycle": {"onTimeout": info.on_timeout, "autoResume": True},
        "allowInternetAccess": None if info.internet else False,
        "pausedRetentionSeconds": None,
        "expiresAt": timestamp(info.lifetime_ends) if info.lifetime_ends else None,
    }


def _with_access(request: Request, info: SandboxInfo) -> dict[str, object]:
    caller = caller_of(request)
    tokens = {
        "envdAccessToken": caller.access_token(info.id),
        "trafficAccessToken": caller.credential.traffic_token(info.id),
    }
    # Without a domain, a client would build the addresses of ports from its vendor's.
    domain = caller.settings.domain or f"localhost:{request.scope['server'][1]}"
    return {**_describe(info), **tokens, "domain": domain}


def _allows_internet(given: _NewSandbox) -> bool:
    """Raise `HttpError` for any network rule but the one that denies everything."""
    network = given.network or {}
    for name, value in network.items():
        is_known = name == "allowPublicTraffic" or (name, value) == ("denyOut", _ALL_TRAFFIC)
        if not is_known and value not in (None, {}, []):
            raise unsupported(f"a template grants the network; the option {name!r:.40} with this value")
    return given.internet is not False and not network.get("denyOut")


def _accepts_public_traffic(given: _NewSandbox) -> bool:
    value = (given.network or {}).get("allowPublicTraffic")
    return value is None or value is True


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
        "network",
    )
    info = await caller_of(request).session.sandboxes.create(
        _template(given.template),
        key=request.headers.get("idempotency-key", ""),
        env={name: value for name, value in (given.env_vars or {}).items() if name != "PWD"},
        default_env={"HOME": HOME, "PWD": HOME, "USER": "user"},
        internet=_allows_internet(given),
        public=_accepts_public_traffic(given),
        metadata=given.metadata,
        timeout=given.timeout,
        on_timeout="pause" if given.auto_pause else "kill",
    )
    note_access(request.scope, caller_of(request).session.account, info.id)
    return answer(_with_access(request, info), 201)


@router.post("/sandboxes/{sandbox_id}/fork")
async def _fork(request: Request, sandbox_id: str) -> Response:
    given, key = (
        await _options(request, _FORKS, "timeout", "count"),
        request.headers.get("idempotency-key", ""),
    )
    wire_timeout(given.timeout)  # or an invalid one would leave forks behind
    try:
        first = await _sandbox(request, sandbox_id).fork(key=key)
    except SandboxBusyError as error:  # to force it would end the original's work, which E2B never does
        raise HttpError(409, str(error)) from None
    results: list[object] = []
    # Each further fork is a copy of the first, which no client knows yet. So all have the same state.
    for number in reversed(range(given.count)):
        try:
            info = await _sandbox(request, first.id).fork(key=key and str(number)) if number else first
            info = await _sandbox(request, info.id).resume(given.timeout)
            results.insert(0, {"sandbox": _with_access(request, info)})
        except WetwareError as error:
            results.insert(0, {"error": {"code": status_of(error), "message": str(error)}})
    return answer(results, 201)


def _matcher(query: _Query, states: list[str]) -> Callable[[SandboxInfo], bool]:
    labels = [
        (unquote(name), unquote(value)) for name, value in parse_qsl(query.metadata, keep_blank_values=True)
    ]
    return lambda info: (
        _state(info) in states
        and all(info.metadata.get(name) == value for name, value in labels)
        and (query.template is None or _template(query.template) == _template(info.template))
        and (query.started_after is None or round(info.created, 6) >= query.started_after.timestamp())
    )


def _query(request: Request) -> _Query:
    return parse(_QUERY, json.dumps(dict(request.query_params)).encode())


@router.get("/sandboxes")
async def _list_running(request: Request) -> Response:
    matches, listing = _matcher(_query(request), ["running"]), caller_of(request).session.sandboxes.by_age
    return answer([_describe(info) async for info in listing(newest_first=True) if matches(info)])


@router.get("/v2/sandboxes")
async def _list(request: Request) -> Response:
    query, states = _query(request), ",".join(request.query_params.getlist("state")) or "running,paused"
    matches, limit = _matcher(query, states.split(",")), min(query.limit, _PAGE)
    listing = caller_of(request).session.sandboxes.by_age(
        newest_first=query.order == "desc", after=query.next_token, page_size=limit + 1
    )
    found: list[SandboxInfo] = []
    async with contextlib.aclosing(listing):
        async for info in listing:
            found += filter(matches, [info])
            if len(found) > limit:
                break
    response = answer([_describe(each) for each in found[:limit]])
    if len(found) > limit:
        response.headers["x-next-token"] = position_of(found[limit - 1].created, found[limit - 1].id)
    return response


@router.get("/sandboxes/{sandbox_id}")
async def _get(request: Request, sandbox_id: str) -> Response:
    return answer(_with_access(request, await _sandbox(request, sandbox_id).info()))


@router.delete("/sandboxes/{sandbox_id}")
async def _kill(request: Request, sandbox_id: str) -> Response:
    await _sandbox(request, sandbox_id).kill()
    return Response(status_code=204)


@router.post("/sandboxes/{sandbox_id}/timeout")
async def _set_timeout(request: Request, sandbox_id: str) -> Response:
    await _sandbox(request, sandbox_id).set_timeout((await _options(request, _TIMEOUT, "timeout")).timeout)
    return Response(status_code=204)


@router.post("/sandboxes/{sandbox_id}/refreshes")
async def _refresh(request: Request, sandbox_id: str) -> Response:
    seconds, sandbox = (await _options(request, _REFRESH, "duration")).duration, _sandbox(request, sandbox_id)
    if (await sandbox.info()).expires_within(seconds := max(seconds, _MIN_REFRESH_SECONDS)):
        await sandbox.set_timeout(seconds)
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
    given, sandbox = (
        await _options(request, _RESUMPTION, "timeout", "autoPause"),
        _sandbox(request, sandbox_id),
    )
    before = await sandbox.info()
    if given.auto_pause not in (None, before.on_timeout == "pause"):
        raise unsupported("changing `autoPause` after a sandbox's creation")
    # A second client must not shorten the life of a sandbox that the first one uses.
    renew = before.paused or before.expires_within(given.timeout)
    info = await sandbox.resume(given.timeout) if renew else before
    return answer(_with_access(request, info), 201 if before.paused else 200)


async def _refuse(request: Request) -> Response:
    """Refuse one of E2B's other routes. Its clients would take a 404 for a missing object."""
    path = request.scope["path"]
    remedy = "an operator stores a template with `ww template set`; " if "/templates" in path else ""
    raise unsupported(f"{remedy}{request.method} {path}")


for _prefix in ("sandboxes", "templates", "snapshots", "volumes", "secrets", "v2/", "v3/", "unstable/"):
    router.add_route(f"/{_prefix}{{rest:path}}", _refuse, ["GET", "POST", "PUT", "PATCH", "DELETE"])
