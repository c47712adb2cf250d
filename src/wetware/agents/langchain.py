"""A tool for agents of LangChain, LangGraph and deepagents that runs Python in a sandbox.

agent = create_agent(model, tools=[python_tool(packages=["jinja2"])])
"""

from __future__ import annotations

import base64
from typing import TYPE_CHECKING, Annotated, Final, Unpack

from wetware.agents.answers import attachments_of, format_result
from wetware.agents.frameworks import requires_extra
from wetware.agents.session import Session

with requires_extra("langchain"):
    from langchain_core.callbacks import AsyncCallbackManagerForToolRun, CallbackManagerForToolRun
    from langchain_core.messages import AIMessage, ToolMessage
    from langchain_core.runnables import RunnableConfig
    from langchain_core.tools import BaseTool, InjectedToolArg, StructuredTool, ToolException
    from pydantic import create_model

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.agents.options import SessionSpec
    from wetware.sandbox.result import Result

__all__ = ["python_tool"]

_TOOL_DESCRIPTION: Final = (
    "Run Python code in a sandbox. Returns what it prints, the value of its last expression, and the names "
    "of new files and pictures. Variables, functions and files persist between calls."
)
_Answer = tuple[str, list[dict[str, str]] | None]
_Runtime = Annotated[object, InjectedToolArg]
"""LangGraph passes its `ToolRuntime` to a parameter named `runtime`. It need not be installed."""


class _Text(str):  # noqa: SLOT000 - it has an attribute
    """What the tool's function returns: callers of `tool.func` expect text, not a pair."""

    artifact: list[dict[str, str]] | None


class _PythonTool(StructuredTool):
    """Splits a `_Text` into the content and the artifact of a message."""

    def _run(
        self,
        *args: object,
        config: RunnableConfig,
        run_manager: CallbackManagerForToolRun | None = None,
        **named: object,
    ) -> _Answer:
        text = super()._run(*args, config=config, run_manager=run_manager, **named)
        return str(text), getattr(text, "artifact", None)

    async def _arun(
        self,
        *args: object,
        config: RunnableConfig,
        run_manager: AsyncCallbackManagerForToolRun | None = None,
        **named: object,
    ) -> _Answer:
        text = await super()._arun(*args, config=config, run_manager=run_manager, **named)
        return str(text), getattr(text, "artifact", None)


def python_tool(
    *,
    called: str = "run_python",
    functions: Mapping[str, Callable[..., object] | BaseTool] | None = None,
    keep: str | None = None,
    **spec: Unpack[SessionSpec],
) -> StructuredTool:
    """Create a tool with its own interpreter, whose variables and files persist between calls.

    The `artifact` of its messages holds the new files and pictures as content blocks.

    Args:
        called: The tool's name for the model.
        functions: Functions (sync or async) and LangChain tools that the code may call, by name.
        keep: A name under which the session is saved, so that it outlives this program; see
            `Node.interpreter`.
        **spec: The inputs, grants and limits of the code; see `SessionSpec`.
    """
    spec["reported_errors"] = (ToolException, *spec.get("reported_errors", ()))
    session = Session(keep=keep, **spec)
    if functions:
        session.define(functions)
    description = f"{_TOOL_DESCRIPTION}\n\n{session.description}"
    if functions:
        description += f"\nThe code needs no import for its functions. It may call {', '.join(functions)}."

    def run(source: str, runtime: _Runtime = None) -> str:
        return _answer(session.run(source, order=_call_order(called, runtime)))

    async def run_async(source: str, runtime: _Runtime = None) -> str:
        return _answer(await session.run_async(source, order=_call_order(called, runtime)))

    return _PythonTool.from_function(
        run,
        run_async,
        name=called,
        description=description,
        args_schema=create_model(called, source=(str, ...)),
        response_format="content_and_artifact",
    )


def _call_order(tool: str, runtime: object) -> list[str]:
    """Return the unanswered calls of this tool in the model's last message, up to the current call."""
    state, own = getattr(runtime, "state", None), getattr(runtime, "tool_call_id", None)
    messages = state.get("messages") if isinstance(state, dict) else getattr(state, "messages", state)
    answered = set()
    for message in reversed(messages) if isinstance(messages, list) else ():
        if isinstance(message, ToolMessage):
            answered.add(message.tool_call_id)
        elif isinstance(message, AIMessage):
            calls = [each["id"] for each in message.tool_calls if each["name"] == tool]
            calls = calls[: calls.index(own) + 1] if own in calls else []
            # Some models reuse the IDs of calls in each message.
            return [f"{message.id} {call}" for call in calls if call not in answered]
    return []


def _answer(result: Result) -> _Text:
    blocks = [
        {
            "type": "image" if each.media_type.startswith("image/") else "file",
            "id": each.name,
            "mime_type": each.media_type,
            "base64": base64.b64encode(each.content).decode(),
        }
        for each in attachments_of(result)
    ]
    text = _Text(format_result(result))
    text.artifact = blocks or None
    return text
