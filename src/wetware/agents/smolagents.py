"""An executor for the code agents of smolagents.

    agent = CodeAgent(tools=[search], model=model, executor=SandboxExecutor(packages=["jinja2"]))

Invariants:

1. The agent's code runs in a sandbox, with only the grants that the executor was given (`RunSpec`). Its tools
   run in the host program, as they normally would.
2. Variables, arguments and results must be plain data. Other values are rejected; nothing is pickled.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Unpack

from smolagents.local_python_executor import (  # type: ignore[import-untyped]  # it has no types
    CodeOutput,
    InterpreterError,
    PythonExecutor,
)

from wetware.agents.session import Session, describe_failure, truncate_middle

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.sandbox.run import RunSpec

__all__ = ["SandboxExecutor"]

_FINAL_ANSWER_TOOL: Final = "final_answer"
_FINAL_ANSWER_SOURCE: Final = f"""
class FinalAnswer(BaseException): pass

def _ending(tool):
    def call(*args, **named):
        tool(*args, **named)
        raise FinalAnswer
    return call

{_FINAL_ANSWER_TOOL} = _ending({_FINAL_ANSWER_TOOL})
"""


class SandboxExecutor(PythonExecutor):  # type: ignore[misc]  # untyped base class
    """Runs an agent's code in a sandbox whose variables and files persist between steps.

    Args:
        keep: A name under which the session is saved, so that it outlives this program; see
            `Node.interpreter`.
        **spec: The inputs, grants and limits of the code; see `RunSpec`.

    Attributes:
        state: The output of the latest step, which the framework reads after an error.
    """

    def __init__(self, *, keep: str | None = None, **spec: Unpack[RunSpec]) -> None:
        self._session = Session(keep=keep, **spec)
        self._answers: list[Any] = []
        self.state: dict[str, Any] = {}

    def send_tools(self, tools: Mapping[str, Any]) -> None:
        """Let the agent's code call its tools. Calling the final-answer tool ends the step."""

        def answer(*args: Any, **named: Any) -> None:
            self._answers.append(tools[_FINAL_ANSWER_TOOL](*args, **named))

        self._session.define(
            {**tools, _FINAL_ANSWER_TOOL: answer} if _FINAL_ANSWER_TOOL in tools else dict(tools)
        )
        if _FINAL_ANSWER_TOOL in tools:
            self._session.set_up(_FINAL_ANSWER_SOURCE)

    def send_variables(self, variables: Mapping[str, Any]) -> None:
        """Define variables for the agent's code."""
        if variables:
            self._session.set_up("", variables)

    def __call__(self, code_action: str) -> CodeOutput:
        """Run a step. On failure, raises `InterpreterError` with a message for the model."""
        self._answers.clear()
        result = self._session.run(code_action)
        # Standard error contains warnings, and the notice of a restart.
        logs = truncate_middle(result.stdout + result.stderr if result.ok else result.stdout)
        self.state["_print_outputs"] = logs
        if self._answers:
            return CodeOutput(output=self._answers[0], logs=logs, is_final_answer=True)
        if not result.ok:
            raise InterpreterError(truncate_middle(describe_failure(result)))
        output = result.value_repr or None if result.value is None else result.value
        return CodeOutput(output=output, logs=logs, is_final_answer=False)

    def cleanup(self) -> None:
        """End the session when the agent is done."""
        self._session.close()
