"""A tool for agents of LangChain, LangGraph and deepagents that runs Python in a sandbox.

agent = create_agent(model, tools=[python_tool(packages=["jinja2"])])
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final, Unpack

from langchain_core.tools import BaseTool, StructuredTool

from wetware.agents.session import Session, format_result

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.sandbox.run import RunSpec

__all__ = ["python_tool"]

_TOOL_DESCRIPTION: Final = (
    "Run Python code in a sandbox. Returns what it prints, and the value of its last expression. "
    "Variables, functions and files persist between calls."
)


def _as_function(tool: Callable[..., Any] | BaseTool) -> Callable[..., Any]:
    """Wrap a LangChain tool, which takes one mapping, as a function with the tool's parameters."""
    if not isinstance(tool, BaseTool):
        return tool

    async def call(*args: Any, **named: Any) -> Any:
        positional = dict(zip(tool.args, args, strict=False))
        if len(positional) < len(args) or positional.keys() & named.keys():
            raise ValueError(f"invalid arguments for {tool.name}: it takes {', '.join(tool.args) or 'none'}")
        return await tool.ainvoke(positional | named)

    return call


def python_tool(
    *,
    called: str = "run_python",
    functions: Mapping[str, Callable[..., Any] | BaseTool] | None = None,
    keep: str | None = None,
    **spec: Unpack[RunSpec],
) -> StructuredTool:
    """Create a tool with its own interpreter, whose variables and files persist between calls.

    Args:
        called: The tool's name for the model.
        functions: Functions (sync or async) and LangChain tools that the code may call, by name.
        keep: A name under which the session is saved, so that it outlives this program; see
            `Node.interpreter`.
        **spec: The inputs, grants and limits of the code; see `RunSpec`.
    """
    session = Session(keep=keep, **spec)
    description = _TOOL_DESCRIPTION
    if functions:
        session.define({name: _as_function(each) for name, each in functions.items()})
        description += f" It may call {', '.join(functions)}."

    def run(source: str) -> str:
        return format_result(session.run(source))

    async def run_async(source: str) -> str:
        return await asyncio.to_thread(run, source)

    return StructuredTool.from_function(run, run_async, name=called, description=description)
