"""`ww ui`: a page for the browser that shows the cluster, live, and controls its processes.

Rules that hold here:

1. The page is for whoever has started the command: it is on loopback, and all but its own three files takes a
   token, which stands behind the `#` of the printed address. Browsers send that part to nobody.
2. Another page in the same browser reaches nothing: it does not know the token, requests for any other `Host`
   are refused (a name that was pointed here), and so are changes that come from another `Origin`.
3. Whatever programs and nodes say of themselves travels as JSON, and is shown as text (`page/script.js`).
4. However many pages are open, the nodes are asked once in `EVERY` seconds.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import secrets
import time
from collections import Counter
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal
from urllib.parse import unquote

import click

from wetware.cli.http_server import HttpServer, Request, Response
from wetware.cli.joining import ADDRESS_TO_LISTEN, client_options
from wetware.cli.nodes import parse_target
from wetware.cli.ps import in_tree_order
from wetware.cli.render import note
from wetware.cli.results import Silent, counted
from wetware.cli.top import shares
from wetware.errors import LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.cli.fleet import Fleet
    from wetware.cli.nodes import Target
    from wetware.cli.top import Usage
    from wetware.cli.ui_programs import Programs
    from wetware.client.remote import RemoteNode
    from wetware.schema.blobs_capnp import Blob
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["Page", "ui"]

EVERY: Final = 1.0
MOST_JOBS: Final = 1000
"""Jobs of one queue that are counted."""
LONGEST: Final = 300
"""Characters of a command line that are shown."""
_FILES: Final = {
    "/": ("index.html", "text/html; charset=utf-8"),
    "/style.css": ("style.css", "text/css; charset=utf-8"),
    "/script.js": ("script.js", "text/javascript; charset=utf-8"),
}
_POLICY: Final = {
    "content-security-policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "referrer-policy": "no-referrer",
}


class _RefusedError(LocalError):
    """A request that is not carried out."""

    def __init__(self, status: HTTPStatus, message: str) -> None:
        super().__init__(message)
        self.status = status


class Page:
    """The answers to the page's requests.

    Args:
        cluster: the cluster that it shows.
        token: the secret that the page's requests name.
        hosts: the values of `Host` under which the page is reached.
        programs: the user's own programs on this machine.
    """

    def __init__(
        self, cluster: Fleet | None, token: str, hosts: Sequence[str], programs: Programs | None = None
    ) -> None:
        self._fleet = cluster
        self._programs = programs
        self._token = token
        self._hosts = hosts
        self._files = {path: _read(name) for path, (name, _) in _FILES.items()}
        self._state: asyncio.Task[dict[str, Any]] | None = None
        self._seen = float("-inf")
        self._names: dict[str, str] = {}
        self._before: tuple[float, Mapping[str, Sequence[ProcessInfo]]] = (0.0, {})
        self._paths: dict[tuple[str, str], Callable[[Request], Awaitable[dict[str, Any]]]] = {
            ("GET", "/state"): self._shared_state,
            ("GET", "/blobs"): self._blobs,
            ("GET", "/work"): self._work,
            ("GET", "/output"): self._output,
            ("POST", "/act"): self._act,
        }

    async def answer(self, request: Request) -> Response:
        """The answer to a request."""
        try:
            if request.headers.get("host") not in self._hosts:
                raise _RefusedError(HTTPStatus.MISDIRECTED_REQUEST, "unexpected Host header")
            if request.method == "GET" and request.path in _FILES:
                content_type = _FILES[request.path][1]
                return Response(body=self._files[request.path], content_type=content_type, headers=_POLICY)
            self._check(request)
            answer = self._paths.get((request.method, request.path))
            if answer is None:
                raise _RefusedError(HTTPStatus.NOT_FOUND, "not found")
            return _json(HTTPStatus.OK, await answer(request))
        except _RefusedError as refusal:
            return _json(refusal.status, {"error": str(refusal)})
        except WetwareError as error:
            return _json(HTTPStatus.BAD_GATEWAY, {"error": str(error)})

    def _check(self, request: Request) -> None:
        """Check that a request comes from the page. Raises `_RefusedError`."""
        given = request.headers.get("authorization", "").removeprefix("Bearer ")
        if not secrets.compare_digest(given.encode(), self._token.encode()):
            raise _RefusedError(HTTPStatus.UNAUTHORIZED, "open the address that `ww ui` has printed")
        origin = request.headers.get("origin")
        if request.method != "GET" and origin != f"http://{request.headers['host']}":
            raise _RefusedError(HTTPStatus.FORBIDDEN, "cross-origin requests cannot make changes")

    @property
    def _cluster(self) -> Fleet:
        if self._fleet is None:
            raise _RefusedError(HTTPStatus.CONFLICT, "no cluster was running when `ww ui` started")
        return self._fleet

    # --- what is there
    async def _shared_state(self, _request: Request) -> dict[str, Any]:
        """The state of at most `EVERY` seconds ago."""
        now = time.monotonic()
        if self._state is None or (self._state.done() and now - self._seen > EVERY):
            self._seen = now
            self._state = asyncio.create_task(self._look())
        return await asyncio.shield(self._state)

    async def _look(self) -> dict[str, Any]:
        programs = {} if self._programs is None else await self._programs.state()
        if self._fleet is None:
            return {"summary": "", "problem": "", "processes": [], "nodes": [], "cluster": False, **programs}
        return {"cluster": True, **await self._look_at_cluster(), **programs}

    async def _look_at_cluster(self) -> dict[str, Any]:
        cluster = self._cluster
        await cluster.look_again()
        found, silent = await cluster.processes(cluster.rows)
        now = time.monotonic()
        then, before = self._before
        self._before = now, found
        usages = shares(cluster.rows, before, found, max(now - then, EVERY)) if before else []
        share = {(usage.row.peer, usage.info.pid): usage.share for usage in usages}
        why = {each.row.peer: each.why for each in silent}
        self._names = _names(cluster)
        processes = [
            self._process(peer, lead, info, share.get((peer, info.pid), 0.0))
            for peer in (row.peer for row in cluster.rows)
            for lead, info in in_tree_order(found.get(peer, ()))
        ]
        return {
            "summary": f"{counted(len(processes), 'process', 'processes')} on "
            f"{counted(len(cluster.rows), 'node', 'nodes')}, {_used(usages)}",
            "problem": "; ".join(f"{self._names[peer]}: {text}" for peer, text in why.items()),
            "processes": processes,
            "nodes": [
                {
                    "key": row.peer,
                    "peer": row.peer,
                    "name": self._names[row.peer],
                    "host": row.host,
                    "meta": [_cut(entry) for entry in row.meta],
                    "processes": len(found.get(row.peer, ())),
                    "share": sum(usage.share for usage in usages if usage.row is row),
                    "store": row.has_store,
                    "votes": row.votes,
                    "why": why.get(row.peer, ""),
                }
                for row in cluster.rows
            ],
        }

    def _process(self, peer: str, lead: str, info: ProcessInfo, share: float) -> dict[str, Any]:
        return {
            "key": f"{info.pid}@{peer}",
            "pid": info.pid,
            "on": self._names[peer],
            "lead": lead,
            "command": _cut(" ".join((info.name, *info.args))),
            "state": info.state,
            "share": share,
            "memory": info.memory,
        }

    async def _blobs(self, _request: Request) -> dict[str, Any]:
        from wetware.services.blobs.client import blobs_of

        async def ask(node: RemoteNode) -> list[Blob]:
            return await blobs_of(node.session).list()

        found, _ = await self._cluster.ask_all(self._cluster.rows, ask)
        blobs: dict[str, dict[str, Any]] = {}
        for peer, kept in found.items():
            for blob in kept:
                cid = _cid(blob)
                row = blobs.setdefault(cid, {"key": cid, "name": "", "size": blob.size, "on": []})
                row["name"] = row["name"] or _cut(blob.name)
                row["on"].append(self._names.get(peer, peer))
        return {"blobs": sorted(blobs.values(), key=lambda row: (not row["name"], row["name"], row["key"]))}

    async def _work(self, _request: Request) -> dict[str, Any]:
        """The services and jobs of this account.

        The page asks only where there is a store: to ask would found one.
        """
        client = self._cluster.client
        rows = [
            {
                "key": f"service {each.name}",
                "name": each.name,
                "what": "service",
                "state": f"{each}, {each.ready} of {each.wished}",
            }
            for each in await client.services()
        ]
        for name in await client.queues():
            states = Counter[str]()
            async for job in (await client.jobs(name)).states():
                states[job.state] += 1
                if states.total() == MOST_JOBS:
                    break
            more = " (and more)" if states.total() == MOST_JOBS else ""
            told = ", ".join(f"{count} {state}" for state, count in states.items())
            rows.append(
                {"key": f"queue {name}", "name": name, "what": "jobs", "state": f"{told or 'none'}{more}"}
            )
        return {"work": rows}

    async def _output(self, request: Request) -> dict[str, Any]:
        """The output of a process, as far as its node keeps it."""
        process = await self._cluster.named(parse_target(unquote(request.query)))
        parts = [(await process.log(stderr=stderr))[1] for stderr in (False, True)]
        return {"text": "".join(part.decode(errors="replace") for part in parts)}

    # --- what is done
    async def _act(self, request: Request) -> dict[str, Any]:
        try:
            wanted = json.loads(request.body)
            what = wanted["what"]
            doing = self._programs_act(what, wanted) or self._process_act(
                what, parse_target(wanted["process"])
            )
        except (ValueError, KeyError, TypeError, AttributeError, LocalError):
            raise _RefusedError(
                HTTPStatus.BAD_REQUEST, "the request must specify an action and a process"
            ) from None
        try:
            await doing
        finally:
            self._seen = float("-inf")  # the page looks next, and is to see the change
        return {}

    def _programs_act(self, what: str, wanted: Mapping[str, Any]) -> Awaitable[None] | None:
        """The action on the user's own programs that was asked for. None where it is of another kind."""
        if self._programs is not None and what == "answer":
            return self._programs.answer(str(wanted["question"]), wanted["answer"])
        if self._programs is not None and what == "take back":
            return self._programs.revoke(str(wanted["leash"]))
        return None

    async def _process_act(self, what: str, target: Target) -> None:
        match what:
            case "kill":
                await (await self._cluster.named(target)).kill()
            case "pause":
                await (await self._cluster.process(target)).pause()
            case "resume":
                await (await self._cluster.process(target)).resume()
            case _:
                raise _RefusedError(
                    HTTPStatus.BAD_REQUEST, "unknown action: a process can only be killed, paused or resumed"
                )


def _names(cluster: Fleet) -> dict[str, str]:
    """The names of the nodes, by peer id: what a node says of itself, where no other one says the same."""
    said = {row.peer: row.candidate.values("name")[:1] for row in cluster.rows}
    count = Counter(name for (name,) in filter(None, said.values()))
    return {
        peer: name[0] if name and count[name[0]] == 1 else cluster.short[peer] for peer, name in said.items()
    }


def _read(name: str) -> bytes:
    return (Path(__file__).parent / "page" / name).read_bytes()


def _json(status: HTTPStatus, content: dict[str, Any]) -> Response:
    return Response(status, json.dumps(content).encode(), "application/json")


def _cut(text: str) -> str:
    return text if len(text) <= LONGEST else f"{text[:LONGEST]} …"


def _used(usages: Sequence[Usage]) -> str:
    return f"{sum(usage.share for usage in usages) * 100:.0f} % of a processor"


def _cid(blob: Blob) -> str:
    from wetware.services.blobs.core.blob_cid import BlobCid

    return str(BlobCid(bytes(blob.cid)))


@dataclass(frozen=True, slots=True)
class Shown(Silent):
    """The page was shown until Ctrl-C."""

    stream: Literal["stdout", "stderr"] = "stderr"

    def to_json(self) -> dict[str, object]:
        """Return an empty object."""
        return {}


@click.command(short_help="Show the cluster in a browser.", epilog="Example: ww ui --open")
@click.option(
    "--listen",
    type=ADDRESS_TO_LISTEN,
    metavar="HOST:PORT",
    default="127.0.0.1:0",
    help="The loopback address to listen on; by default a free port.",
)
@click.option("--open", "opens", is_flag=True, help="Open the page in a browser.")
@client_options
def ui(*, listen: str, opens: bool, **options: Any) -> Shown:
    """Show the cluster's nodes, processes and blobs in a browser, until Ctrl-C.

    You can pause and kill processes from the page. Even without a cluster, it shows the calls and approval
    requests of your leashed programs (`ww mcp --leash`).

    Anyone who has the printed address can act as you. To use it from another machine, tunnel through SSH:
    ssh -L 8080:127.0.0.1:8080 HOST ww ui --listen 127.0.0.1:8080
    """
    asyncio.run(_show(listen, opens, options))
    return Shown()


async def _show(listen: str, opens: bool, options: dict[str, Any]) -> None:
    from wetware.cli.approve import of_cluster
    from wetware.cli.fleet import fleet
    from wetware.cli.ui_programs import Programs
    from wetware.cluster.environment import usual_peers
    from wetware.cluster.net.addresses import parse_address
    from wetware.cluster.net.dialer import UnreachableError
    from wetware.leashes.approvals.doors import Doors

    address = parse_address(listen, default_port=0)
    if not address.is_loopback:
        raise LocalError(
            f"cannot listen on {address}: the page is not encrypted, so it is served on loopback only"
        )
    token = secrets.token_urlsafe(24)
    hosts: list[str] = []
    async with Doors() as doors, contextlib.AsyncExitStack() as stack:
        cluster = None
        try:
            cluster = await stack.enter_async_context(fleet(**options))
        except UnreachableError:  # the user's own programs can be seen without a node
            if options["peers"] or usual_peers():
                raise
        asked = None if cluster is None else of_cluster(cluster.client)
        page = Page(cluster, token, hosts, Programs(doors, asked))
        async with HttpServer(address, page.answer) as server:
            host = f"[{address.host}]" if ":" in address.host else address.host
            hosts += [f"{name}:{server.port}" for name in (host, "localhost")]
            url = f"http://{hosts[0]}/#{token}"
            note(
                f"{'your programs are' if cluster is None else 'the cluster is'} shown at {url} until Ctrl-C"
            )
            if opens:
                import webbrowser

                await asyncio.to_thread(webbrowser.open, url)
            await asyncio.get_running_loop().create_future()
