"""Calls an agent's tools as a guest's stub does."""

from wetware.agents.tools import Tools
from wetware.base.typed_values.calls import typed_call_data
from wetware.base.typed_values.envelope import opened
from wetware.base.values.plain_data import decode, encode_converted
from wetware.spawn.calls.call_errors import builtin_error
from wetware.spawn.calls.received_values import received

__all__ = ["call_tool", "reply_of_tool", "tools_with"]


def tools_with(tool, **options):
    """Return tools whose only one is named "f"."""
    (tools := Tools(**options)).define({"f": tool})
    return tools


async def reply_of_tool(tools, args=(), named=None, *, name="f", is_typed=False):
    """Return the fields of the reply. An interpreter before 0.6 sends no types."""
    sent = typed_call_data(args, named or {}) if is_typed else [args, named or {}]
    server = tools.capabilities["_call_tool"]
    return await server.in_own_context(server.invoke("", encode_converted([[name, *sent], {}]), ""))


async def call_tool(tools, /, *args, **named):
    """Return the result of the tool "f", or raise its error."""
    reply = await reply_of_tool(tools, args, named, is_typed=True)
    if reply.get("raised"):
        raise builtin_error(reply["raised"], reply["message"])
    return received(opened(decode(reply["result"])))
