"""Serves the tools of `ww mcp` over Streamable HTTP.

Each request has its own transport, tasks and workspace. So any gateway can answer it, and the guard ends all
of its work by cancelling it.
"""

from __future__ import annotations

import logging
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

from mcp.server.streamable_http_manager import StreamableHTTPSessionManager
from mcp.types import INVALID_REQUEST
from starlette.responses import JSONResponse

from wetware import __version__
from wetware.gateway.caller import caller_of
from wetware.gateway.mcp_cancellation import Cancellable
from wetware.gateway.mcp_workspace import AccountWorkspace
from wetware.mcp.tools import ToolServer
from wetware.tokens.errors import NotFoundError

if TYPE_CHECKING:
    from mcp.server.lowlevel import Server
    from starlette.types import Receive, Scope, Send

__all__ = ["serve"]

_WORKSPACE: Final = ContextVar[AccountWorkspace]("workspace")


def _create_server() -> Server[None]:
    logging.getLogger("mcp.server").setLevel(logging.ERROR)  # or malformed messages could fill the log
    tools = ToolServer("wetware", version=__version__, log_level=None, subscriptions=False)
    tools.add_sandbox_tools(_WORKSPACE.get, shell_tool=True)
    tools.streamable_http_app()  # creates `session_manager`, the only public way to the protocol's server
    return tools.session_manager.app


_SERVER: Final = _create_server()


@Cancellable
async def serve(scope: Scope, receive: Receive, send: Send) -> None:
    """Answer a request whose token, `Host` and `Origin` the guard has checked."""
    caller = caller_of(scope)
    manager = StreamableHTTPSessionManager(
        _SERVER, stateless=True, max_request_body_size=caller.settings.max_body
    )
    try:
        workspace = await AccountWorkspace.open(caller, scope["path_params"].get("template", ""))
    except NotFoundError as error:  # clients show a message only if it is a JSON-RPC error
        refusal = {"jsonrpc": "2.0", "id": None, "error": {"code": INVALID_REQUEST, "message": str(error)}}
        await JSONResponse(refusal, 404)(scope, receive, send)
        return
    previous = _WORKSPACE.set(workspace)
    try:
        async with manager.run():
            await manager.handle_request(scope, receive, send)
    finally:
        _WORKSPACE.reset(previous)
        await workspace.close()
