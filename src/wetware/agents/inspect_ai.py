"""The sandbox type "wetware" for Inspect. Importing this module registers it.

Task(..., sandbox=SandboxEnvironmentSpec("wetware", WetwareConfig(packages=("pandas",))))
"""

# ruff: noqa: A002, ARG002, ARG003, ASYNC109 - Inspect fixes the signatures

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING, Final, Literal, TypeVar, cast, overload

from wetware.agents.frameworks import requires_extra
from wetware.base.uninterrupted import shield
from wetware.blocking import run_on_background_node
from wetware.errors import ClosedError, LimitError, LocalError
from wetware.process.reasons import Limit, is_deadline
from wetware.spawn.options import IsolationMode

with requires_extra("inspect"):
    from inspect_ai.util import (
        ExecResult,
        OutputLimitExceededError,
        SandboxEnvironment,
        SandboxEnvironmentLimits,
        SandboxTimeoutError,
        SandboxUnavailableError,
        SandboxUserUnsupportedError,
        sandboxenv,
    )
    from pydantic import BaseModel

if TYPE_CHECKING:
    from collections.abc import Coroutine, Mapping

    from wetware.base.limit_table import LimitSpec
    from wetware.node import Node
    from wetware.sandbox.interpreter import Interpreter

__all__ = ["WetwareConfig", "WetwareSandboxEnvironment"]

_T = TypeVar("_T")
_NOT_FOUND: Final = 127
_KILLED: Final = 137


class WetwareConfig(BaseModel, frozen=True, extra="forbid"):
    """The options of each sample's sandbox; see `RunSpec`. `timeout` is for commands that have none."""

    packages: tuple[str, ...] = ()
    http: tuple[str, ...] = ()
    tcp: tuple[str, ...] = ()
    limits: dict[str, int | float | str] = {}
    isolation: IsolationMode | None = None
    timeout: float = 600.0

    def __hash__(self) -> int:  # Inspect needs it, and `limits` has none
        return hash((self.packages, self.isolation))


async def _node_and_loop(node: Node) -> tuple[Node, asyncio.AbstractEventLoop]:
    return node, asyncio.get_running_loop()


@sandboxenv(name="wetware")
class WetwareSandboxEnvironment(SandboxEnvironment):
    """A sample's interpreter. It is not restarted, or the sample would be scored without its files."""

    def __init__(self, python: Interpreter, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__()
        self._python, self._loop = python, loop

    @classmethod
    def config_deserialize(cls, config: Mapping[str, object]) -> BaseModel:
        return WetwareConfig.model_validate(config)

    @classmethod
    async def sample_init(
        cls, task_name: str, config: object, metadata: dict[str, str]
    ) -> dict[str, SandboxEnvironment]:
        config = WetwareConfig() if config is None else config
        if not isinstance(config, WetwareConfig):
            raise LocalError(f"invalid sandbox configuration {config!r}: pass a `WetwareConfig`")
        node, loop = await asyncio.to_thread(run_on_background_node, _node_and_loop)
        python = node.interpreter(
            idle=math.inf,
            packages=config.packages,
            http=config.http or None,
            tcp=config.tcp or None,
            isolation=config.isolation,
            limits=cast("LimitSpec", config.limits),  # the node checks the names
            step_limits={"deadline": config.timeout, "output": SandboxEnvironmentLimits.MAX_EXEC_OUTPUT_SIZE},
        )
        made = cls(python, loop)
        await made._call(python.__aenter__())
        return {"default": made}

    @classmethod
    async def sample_cleanup(
        cls, task_name: str, config: object, environments: dict[str, SandboxEnvironment], interrupted: bool
    ) -> None:
        for each in environments.values():
            await shield(each.as_type(cls).close())

    async def close(self) -> None:
        """End the sandbox."""
        await self._call(self._python.close())

    async def exec(
        self,
        cmd: list[str],
        input: str | bytes | None = None,
        cwd: str | None = None,
        env: dict[str, str] | None = None,
        user: str | None = None,
        timeout: int | None = None,
        timeout_retry: bool = True,
        concurrency: bool = True,
    ) -> ExecResult[str]:
        _refuse_user(user)
        try:
            result = await self._call(
                self._python.commands.run(cmd, stdin=input or b"", cwd=cwd, env=env, timeout=timeout)
            )
        except PermissionError:
            raise
        except OSError as error:
            return ExecResult(success=False, returncode=_NOT_FOUND, stdout="", stderr=str(error))
        if result.exit_code is not None:
            return ExecResult(result.ok, result.exit_code, result.stdout, result.stderr)
        why = f"the command {result.reason}"
        if is_deadline(result.reason):
            raise SandboxTimeoutError(why, result.stdout + result.stderr or None, reason="command")
        if isinstance(result.reason, Limit) and result.reason.which == "output":
            raise OutputLimitExceededError(
                SandboxEnvironmentLimits.MAX_EXEC_OUTPUT_SIZE_STR, result.stdout + result.stderr
            )
        return ExecResult(
            success=False, returncode=_KILLED, stdout=result.stdout, stderr=f"{result.stderr}\n{why}"
        )

    async def write_file(self, file: str, contents: str | bytes, *, user: str | None = None) -> None:
        _refuse_user(user)
        await self._call(self._python.files.write(file, contents))

    @overload
    async def read_file(self, file: str, text: Literal[True] = True, *, user: str | None = None) -> str: ...
    @overload
    async def read_file(self, file: str, text: Literal[False], *, user: str | None = None) -> bytes: ...
    async def read_file(self, file: str, text: bool = True, *, user: str | None = None) -> str | bytes:
        _refuse_user(user)
        try:
            content = await self._call(
                self._python.files.read(file, limit=SandboxEnvironmentLimits.MAX_READ_FILE_SIZE)
            )
        except LimitError:
            raise OutputLimitExceededError(SandboxEnvironmentLimits.MAX_READ_FILE_SIZE_STR, None) from None
        return content.decode() if text else content

    async def _call(self, work: Coroutine[object, None, _T]) -> _T:
        try:
            return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(work, self._loop))
        except ClosedError as error:
            raise SandboxUnavailableError(str(error)) from None


def _refuse_user(user: str | None) -> None:
    if user not in (None, "root", "0"):
        raise SandboxUserUnsupportedError(f"cannot act as {user!r}: the sandbox has only the user root")
