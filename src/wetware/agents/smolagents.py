"""An executor for the code agents of smolagents.

    agent = CodeAgent(tools=[search], model=model, executor=SandboxExecutor(packages=["jinja2"]))

Invariants:

1. The agent's code runs in a sandbox, with only the grants that the executor was given (`SessionSpec`). Its
   tools run in the host program, as they normally would.
2. Variables, arguments and results are converted as `agents/tools.py` describes; nothing is pickled.
"""

from __future__ import annotations

from functools import wraps
from typing import TYPE_CHECKING, Any, Final, Unpack

from wetware.agents.answers import (
    Attachment,
    attachments_of,
    describe_attachments,
    describe_failure,
    fit_texts,
    format_value,
    printable,
)
from wetware.agents.frameworks import requires_extra
from wetware.agents.session import Session
from wetware.sandbox.result_values import plain_field

with requires_extra("smolagents"):
    from smolagents.local_python_executor import (  # type: ignore[import-untyped]  # it has no types
        CodeOutput,
        InterpreterError,
        PythonExecutor,
    )

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.agents.options import SessionSpec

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


class _Shown:
    """Plain data that prints like the value from which it was converted, such as a tuple."""

    text = ""

    def __repr__(self) -> str:
        return self.text


class _ShownList(_Shown, list[object]):
    pass


class _ShownDict(_Shown, dict[object, object]):
    pass


class SandboxExecutor(PythonExecutor):  # type: ignore[misc]  # untyped base class
    """Runs an agent's code in a sandbox whose variables and files persist between steps.

    Args:
        keep: A name under which the session is saved, so that it outlives this program; see
            `Node.interpreter`.
        **spec: The inputs, grants and limits of the code; see `SessionSpec`.

    Attributes:
        state: The output of the latest step, which the framework reads after an error.
        attachments: The files and pictures of the latest step.
    """

    def __init__(self, *, keep: str | None = None, **spec: Unpack[SessionSpec]) -> None:
        self._session = Session(keep=keep, **spec)
        self._answers: list[Any] = []
        self.state: dict[str, Any] = {}
        self.attachments: list[Attachment] = []

    @property
    def description(self) -> str:
        """Tells a model what its code can use. Pass it as the agent's `instructions`."""
        return self._session.description

    def send_tools(self, tools: Mapping[str, Any]) -> None:
        """Let the agent's code call its tools. Calling the final-answer tool ends the step."""
        if _FINAL_ANSWER_TOOL not in tools:
            self._session.define(tools)
            return

        @wraps(tools[_FINAL_ANSWER_TOOL], updated=())  # so that its arguments are checked
        def answer(*args: object, **named: object) -> None:
            self._answers.append(tools[_FINAL_ANSWER_TOOL](*args, **named))

        self._session.define({**tools, _FINAL_ANSWER_TOOL: answer})
        self._session.set_up(_FINAL_ANSWER_SOURCE)

    def send_variables(self, variables: Mapping[str, Any]) -> None:
        """Define variables for the agent's code."""
        if variables:
            self._session.define_variables(variables)

    def __call__(self, code_action: str) -> CodeOutput:
        """Run a step. On failure, raises `InterpreterError` with a message for the model."""
        self._answers.clear()
        result = self._session.run(code_action)
        self.attachments = attachments_of(result)
        printed, named, failure, value = fit_texts(
            # Standard error contains warnings, and the notice of a restart.
            result.stdout + result.stderr if result.ok else result.stdout,
            describe_attachments(self.attachments),
            "" if result.ok else describe_failure(result),
            format_value(result),
        )
        self.state["_print_outputs"] = logs = f"{printed}\n{named}" if printed and named else printed + named
        # The framework prints and cuts the output itself, outside its handling of errors.
        if self._answers:
            return CodeOutput(output=printable(self._answers[0]), logs=logs, is_final_answer=True)
        if not result.ok:
            raise InterpreterError(failure)
        output = value or None if plain_field(result) is None else printable(plain_field(result))
        if result.value_repr and isinstance(output, list | dict):
            output = (_ShownList if isinstance(output, list) else _ShownDict)(output)
            output.text = value
        return CodeOutput(output=output, logs=logs, is_final_answer=False)

    def cleanup(self) -> None:
        """End the session when the agent is done."""
        self._session.close()
