"""The HTTP routes of `ww ui`, and their access control.

Invariants:

1. Every route except the static files needs the token. It is the fragment of the printed address, which
   browsers never send. Pictures and files cannot send a header, so their addresses are signed with the token.
2. Other pages in the same browser get nothing: they lack the token, requests for another `Host` are rejected
   (DNS rebinding), and so are changes from another `Origin`.
3. Text from programs and nodes is sent as JSON and inserted as text (`page/dom.js`). Their HTML and SVG are
   served only with a policy that sandboxes them, and blocks scripts and network access.
4. However many tabs are open, the overview and the process list are fetched once per `QUERY_CACHE_SECONDS`.
"""

from __future__ import annotations

import asyncio
import hmac
import json
import time
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Final
from urllib.parse import parse_qsl, quote, unquote, urlencode

from wetware.admin.health import ClusterHealth
from wetware.admin.http_server import Request, Response
from wetware.admin.nodes import parse_target
from wetware.base.uninterrupted import shield
from wetware.dashboard.actors import ActorClassViews
from wetware.dashboard.cluster import PROCESS_ACTIONS, ClusterViews
from wetware.dashboard.problems import read_cheap_checks, read_costly_checks, read_overview
from wetware.dashboard.work import WORK_ACTIONS, NotFoundError, WorkItemRef, WorkViews
from wetware.errors import LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence

    from wetware.admin.fleet import Fleet
    from wetware.dashboard.programs import ProgramViews

__all__ = ["WebUi"]

QUERY_CACHE_SECONDS: Final = 1.0
CHECK_CACHE_SECONDS: Final = 4.0
COSTLY_CHECK_CACHE_SECONDS: Final = 300.0
_CONTENT_TYPES: Final = {".html": "text/html", ".css": "text/css", ".js": "text/javascript"}
_PAGE_HEADERS: Final = {
    "content-security-policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src 'self' data:; frame-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "referrer-policy": "no-referrer",
}
_UNTRUSTED_CONTENT_HEADERS: Final = {
    # `sandbox` also applies if the address is opened in a tab of its own, outside the sandboxed frame.
    "content-security-policy": "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'self'",
    "referrer-policy": "no-referrer",
}
_STATE_WITHOUT_CLUSTER: Final = {"summary": "", "problem": "", "processes": [], "nodes": []}


class _HttpError(LocalError):
    """A request is rejected with an HTTP status."""

    def __init__(self, status: HTTPStatus, message: str) -> None:
        super().__init__(message)
        self.status = status


class _CachedQuery:
    """Shares one recent result of a query among all callers."""

    def __init__(
        self, query: Callable[[], Coroutine[object, None, dict[str, object]]], seconds: float
    ) -> None:
        self._query = query
        self._seconds = seconds
        self._task: asyncio.Task[dict[str, object]] | None = None
        self._started = 0.0

    def clear(self) -> None:
        self._task = None

    async def get(self) -> dict[str, object]:
        now = time.monotonic()
        if self._task is None or (
            self._task.done() and (now - self._started > self._seconds or self._task.exception())
        ):
            self._task, self._started = asyncio.create_task(self._query()), now
        return await shield(self._task)  # one tab that closes must not cancel it for the others


class _ClusterViews:
    def __init__(self, fleet: Fleet, content_url: Callable[[Mapping[str, str]], str]) -> None:
        self.health = ClusterHealth(fleet)
        self.cluster = ClusterViews(self.health)
        self.work = WorkViews(self.health, content_url)


class WebUi:
    """Handles the HTTP requests of the web UI.

    Args:
        cluster: the cluster to show, if there is one.
        token: the secret that requests must present.
        hosts: the accepted values of `Host`.
        programs: the approval requests and leashes to show.
        approvals_only: whether to reject everything except listing and answering approval requests.
    """

    def __init__(
        self,
        cluster: Fleet | None,
        token: str,
        hosts: Sequence[str],
        programs: ProgramViews | None = None,
        *,
        approvals_only: bool = False,
    ) -> None:
        self._connected = (
            None if cluster is None or approvals_only else _ClusterViews(cluster, self._content_url)
        )
        self._programs = programs
        self._approvals_only = approvals_only
        self._token = token.encode()
        self._hosts = hosts
        self._files = _static_files()
        self._overview = _CachedQuery(self._read_overview, QUERY_CACHE_SECONDS)
        self._state = _CachedQuery(self._read_state, QUERY_CACHE_SECONDS)
        self._checks = _CachedQuery(
            lambda: read_cheap_checks(self._require_cluster_views.health), CHECK_CACHE_SECONDS
        )
        self._costly_checks = _CachedQuery(
            lambda: read_costly_checks(self._require_cluster_views.health), COSTLY_CHECK_CACHE_SECONDS
        )

    async def handle_request(self, request: Request) -> Response:
        """Return the response to a request."""
        try:
            if request.headers.get("host") not in self._hosts:
                hint = "use the address that `ww ui` printed; a tunnel needs the same port at both ends"
                raise _HttpError(HTTPStatus.MISDIRECTED_REQUEST, f"unexpected Host header: {hint}")
            if request.method == "GET" and request.path in self._files:
                return self._files[request.path]
            if (request.method, request.path) == ("GET", "/content"):
                return await self._content(request)
            self._authorize(request)
            return _json_response(HTTPStatus.OK, await self._route(request))
        except _HttpError as error:
            return _json_response(error.status, {"error": str(error)})
        except NotFoundError as error:
            return _json_response(HTTPStatus.NOT_FOUND, {"error": str(error)})
        except WetwareError as error:
            return _json_response(HTTPStatus.BAD_GATEWAY, {"error": str(error)})

    def _authorize(self, request: Request) -> None:
        given = request.headers.get("authorization", "").removeprefix("Bearer ")
        if not hmac.compare_digest(given.encode(), self._token):
            raise _HttpError(
                HTTPStatus.UNAUTHORIZED,
                "the access token is missing or wrong: open the address that `ww ui` printed",
            )
        if request.method != "GET" and request.headers.get("origin") != f"http://{request.headers['host']}":
            raise _HttpError(HTTPStatus.FORBIDDEN, "cross-origin requests cannot make changes")

    def _require_full_access(self) -> None:
        if self._approvals_only:
            raise _HttpError(HTTPStatus.FORBIDDEN, "this page only lists and answers approval requests")

    @property
    def _require_cluster_views(self) -> _ClusterViews:
        self._require_full_access()
        if self._connected is None:
            raise _HttpError(HTTPStatus.CONFLICT, "no cluster was running when `ww ui` started")
        return self._connected

    async def _route(self, request: Request) -> dict[str, object]:
        fields = dict(parse_qsl(request.query))
        match request.method, request.path:
            case "GET", "/overview":
                return await self._overview.get()
            case "GET", "/checks":
                cheap, costly = await asyncio.gather(self._checks.get(), self._costly_checks.get())
                return {"cheap": cheap, "costly": costly}
            case "GET", "/state":
                self._require_full_access()
                return await self._state.get()
            case "GET", "/list":
                offset = fields.get("offset", "0")
                if not (offset.isascii() and offset.isdecimal() and len(offset) < 10):
                    raise _HttpError(HTTPStatus.BAD_REQUEST, "offset must be a non-negative integer")
                query = {
                    name: fields.get(name, "")
                    for name in ("kind", "account", "name", "state", "search", "sort")
                }
                return await self._require_cluster_views.health.list_work_page(**query, offset=int(offset))
            case "GET", "/detail":
                return await self._require_cluster_views.work.describe(WorkItemRef.parse(fields))
            case "GET", "/keys":
                return await self._actor_class(fields).keys(fields.get("search", ""), fields.get("after", ""))
            case "GET", "/key":
                return await self._actor_class(fields).key(fields.get("key", ""))
            case "GET", "/account":
                return await self._require_cluster_views.cluster.account(fields)
            case "GET", "/work":
                return await self._require_cluster_views.work.summary()
            case "GET", "/store":
                return await self._require_cluster_views.cluster.kv_store_status()
            case "GET", "/gateways":
                return await self._require_cluster_views.cluster.gateways()
            case "GET", "/blobs":
                return await self._require_cluster_views.cluster.blobs()
            case "GET", "/output":
                return await self._require_cluster_views.cluster.output(unquote(request.query))
            case "GET", "/description":
                return await self._require_cluster_views.cluster.description(unquote(request.query))
            case "GET", "/ended":
                return await self._require_cluster_views.cluster.ended(unquote(request.query))
            case "GET", "/stack":
                return await self._require_cluster_views.cluster.stack(unquote(request.query))
            case "POST", "/act":
                return await self._run_action(request)
        raise _HttpError(HTTPStatus.NOT_FOUND, "not found")

    def _actor_class(self, fields: Mapping[str, object]) -> ActorClassViews:
        subject = WorkItemRef.parse(fields)
        return ActorClassViews(self._require_cluster_views.health, subject.account, subject.name)

    async def _read_programs(self) -> dict[str, object]:
        return {} if self._programs is None else await self._programs.state()

    async def _read_overview(self) -> dict[str, object]:
        # The cluster comes first: an approval that it lists must already be among the requests.
        health = {} if self._connected is None else await read_overview(self._connected.health)
        mode = "approvals" if self._approvals_only else "local" if self._connected is None else "cluster"
        overview = {"mode": mode, **health, **await self._read_programs()}
        if self._approvals_only:
            overview["leashes"] = []
        return overview

    async def _read_state(self) -> dict[str, object]:
        state = _STATE_WITHOUT_CLUSTER if self._connected is None else await self._connected.cluster.state()
        return {"cluster": self._connected is not None, **state, **await self._read_programs()}

    # --- pictures and files of results
    def _sign_query(self, query: str) -> str:
        return hmac.new(self._token, query.encode(), "sha256").hexdigest()

    def _content_url(self, fields: Mapping[str, str]) -> str:
        query = urlencode(fields, errors="surrogatepass")
        return f"/content?{query}&signature={self._sign_query(query)}"

    async def _content(self, request: Request) -> Response:
        query, _, signature = request.query.rpartition("&signature=")
        if not hmac.compare_digest(signature.encode(), self._sign_query(query).encode()):
            raise _HttpError(HTTPStatus.UNAUTHORIZED, "invalid signature: use the links on the page")
        fields = dict(parse_qsl(query, errors="surrogatepass"))
        body = await self._require_cluster_views.work.content(fields)
        if "type" in fields:
            return Response(
                HTTPStatus.OK, body, f"{fields['type']}; charset=utf-8", _UNTRUSTED_CONTENT_HEADERS
            )
        name = quote(fields["file"].rpartition("/")[2], safe="", errors="replace")
        headers = {
            **_UNTRUSTED_CONTENT_HEADERS,
            "content-disposition": f"attachment; filename*=UTF-8''{name}",
        }
        return Response(HTTPStatus.OK, body, "application/octet-stream", headers)

    # --- actions
    async def _run_action(self, request: Request) -> dict[str, object]:
        try:
            action = self._parse_action(json.loads(request.body))
        except _HttpError:
            raise
        except ValueError, KeyError, TypeError, AttributeError, RecursionError, LocalError:
            raise _HttpError(
                HTTPStatus.BAD_REQUEST,
                "the request must specify an action and its subject, such as a process",
            ) from None
        try:
            await action
        finally:  # the page refreshes next, and must see the change
            self._overview.clear()
            self._state.clear()
            self._checks.clear()
        return {}

    def _parse_action(self, fields: Mapping[str, object]) -> Awaitable[None]:
        """Validate a request for a UI action, and return the action without running it."""
        what = fields["what"]
        if self._programs is not None and what == "answer":
            reason = str(fields.get("reason") or "")
            return self._programs.answer(str(fields["question"]), fields["answer"], reason)
        self._require_full_access()
        if self._programs is not None and what == "take back":
            return self._programs.revoke(str(fields["leash"]))
        if what == "answer function":
            return self._require_cluster_views.work.answer(
                WorkItemRef.parse(fields), str(fields["address"]), str(fields["text"])
            )
        if what in ("pause sandbox", "remove sandbox"):
            return self._require_cluster_views.cluster.control_sandbox(
                str(fields["account"]),
                str(fields["sandbox"]),
                float(str(fields["created"])),
                remove=what == "remove sandbox",
            )
        if what in ("retry message", "discard message"):
            return self._actor_class(fields).settle(
                str(fields["id"]), str(fields["run"]), retry=what == "retry message"
            )
        if what == "dismiss":
            return self._require_cluster_views.health.dismiss_node(str(fields["peer"]))
        if what == "retry all":
            return self._require_cluster_views.work.retry_failed(
                WorkItemRef.parse(fields), str(fields.get("search", "")), int(str(fields.get("revision", 0)))
            )
        if what in WORK_ACTIONS:
            return self._require_cluster_views.work.apply_action(
                what, WorkItemRef.parse(fields), str(fields.get("seen", ""))
            )
        if what in PROCESS_ACTIONS:
            views, process = self._require_cluster_views.cluster, fields["process"]
            if isinstance(process, str):
                return views.apply_action(what, parse_target(process), str(fields["seen"]))
        raise ValueError(what)


def _static_files() -> dict[str, Response]:
    files = {
        f"/{path.name}": Response(
            HTTPStatus.OK, path.read_bytes(), f"{_CONTENT_TYPES[path.suffix]}; charset=utf-8", _PAGE_HEADERS
        )
        for path in (Path(__file__).parent / "page").iterdir()
        if path.suffix in _CONTENT_TYPES
    }
    return {"/": files.pop("/index.html"), **files}


def _json_response(status: HTTPStatus, content: dict[str, object]) -> Response:
    return Response(status, json.dumps(content).encode(), "application/json")
