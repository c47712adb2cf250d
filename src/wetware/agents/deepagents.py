"""A sandbox back end for deepagents.

with WetwareSandbox(packages=["pandas"]) as backend:
    agent = create_deep_agent(model, backend=backend)
"""

from __future__ import annotations

import errno
import uuid
from contextvars import ContextVar
from functools import wraps
from typing import TYPE_CHECKING, Final, ParamSpec, Protocol, Self, TypeVar, Unpack

from wetware.agents.async_session import DEFAULT_IDLE_SECONDS
from wetware.agents.frameworks import requires_extra
from wetware.agents.session import Session
from wetware.errors import LimitError
from wetware.process.reasons import Limit, is_deadline
from wetware.wasm.limits import Limits

with requires_extra("deepagents"):
    from deepagents.backends.protocol import ExecuteResponse, FileDownloadResponse, FileUploadResponse
    from deepagents.backends.sandbox import BaseSandbox

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from wetware.agents.options import SessionSpec
    from wetware.sandbox.result import Result

__all__ = ["WetwareSandbox"]

_ERRORS: Final[dict[int | None, str]] = {
    errno.ENOENT: "file_not_found",
    errno.EISDIR: "is_directory",
    **dict.fromkeys((errno.EACCES, errno.EPERM, errno.EROFS), "permission_denied"),
    **dict.fromkeys((errno.EINVAL, errno.ENOTDIR, errno.ENAMETOOLONG), "invalid_path"),
}
_TIMED_OUT: Final = 124
_KILLED: Final = 137
_CANNOT_START: Final = 126


class _FileResult(Protocol):
    error: str | None


_P = ParamSpec("_P")
_R = TypeVar("_R", bound=_FileResult)
_NOTICES: Final = ContextVar[list[str]]("notices")
"""Set during a file tool, which parses the output of its commands, and would drop a notice in it."""


def _reporting(tool: Callable[_P, _R]) -> Callable[_P, _R]:
    @wraps(tool)
    def call(*args: _P.args, **named: _P.kwargs) -> _R:
        previous = _NOTICES.set([])
        try:
            return _with_notices(tool(*args, **named))
        finally:
            _NOTICES.reset(previous)

    return call


def _reporting_async(
    tool: Callable[_P, Coroutine[object, object, _R]],
) -> Callable[_P, Coroutine[object, object, _R]]:
    @wraps(tool)
    async def call(*args: _P.args, **named: _P.kwargs) -> _R:
        previous = _NOTICES.set([])
        try:
            return _with_notices(await tool(*args, **named))
        finally:
            _NOTICES.reset(previous)

    return call


def _with_notices(result: _R) -> _R:
    if notices := _NOTICES.get():  # an error is the only text of a result that the model sees
        result.error = " ".join([*notices, result.error or "The operation itself succeeded."])
    return result


class WetwareSandbox(BaseSandbox):
    """Runs an agent's commands and file tools in a `Session`, whose arguments it takes.

    Attributes:
        session: That session.
    """

    def __init__(
        self,
        *,
        idle: float | str = DEFAULT_IDLE_SECONDS,
        keep: str | None = None,
        **spec: Unpack[SessionSpec],
    ) -> None:
        self._max_seconds = Limits.of(spec.get("step_limits")).deadline
        self._id = keep or f"wetware-{uuid.uuid4().hex}"
        self.session = Session(idle=idle, keep=keep, **spec)
        self._earlier_notice = ""

    @property
    def id(self) -> str:
        return self._id

    def execute(self, command: str, *, timeout: int | None = None) -> ExecuteResponse:
        try:
            return self._respond(
                self.session.run_command(command, timeout=self._seconds(timeout), merge_stderr=True)
            )
        except OSError as error:
            return ExecuteResponse(str(error), _CANNOT_START)

    async def aexecute(self, command: str, *, timeout: int | None = None) -> ExecuteResponse:  # noqa: ASYNC109 - overrides
        try:
            return self._respond(
                await self.session.run_command_async(
                    command, timeout=self._seconds(timeout), merge_stderr=True
                )
            )
        except OSError as error:
            return ExecuteResponse(str(error), _CANNOT_START)

    def _respond(self, result: Result) -> ExecuteResponse:
        notice = result.stderr  # the command's own is merged into its output
        if (notices := _NOTICES.get(None)) is None:
            earlier, self._earlier_notice = self._earlier_notice, ""
            return _response(result, result.stdout + earlier + notice)
        if notice:
            notices.append(notice.strip())
            # The framework also uses file tools for itself, and hides their errors from the model.
            self._earlier_notice = f"An earlier file operation was told: {notice}"
        return _response(result, result.stdout)

    def _seconds(self, timeout: int | None) -> float | None:
        """The model chooses the timeout, so it must not extend the operator's deadline."""
        return min(filter(None, (timeout, self._max_seconds)), default=None)

    def upload_files(self, files: list[tuple[str, bytes]]) -> list[FileUploadResponse]:
        return [self._upload(path, content) for path, content in files]

    def _upload(self, path: str, content: bytes) -> FileUploadResponse:
        try:
            self.session.with_files(lambda files: files.write(_absolute(path), content))
        except OSError as error:
            return FileUploadResponse(path, _ERRORS.get(error.errno, str(error)))
        return FileUploadResponse(path)

    def download_files(self, paths: list[str]) -> list[FileDownloadResponse]:
        return [self._download(path) for path in paths]

    def _download(self, path: str) -> FileDownloadResponse:
        try:
            return FileDownloadResponse(
                path, self.session.with_files(lambda files: files.read(_absolute(path)))
            )
        except (OSError, LimitError) as error:
            return FileDownloadResponse(path, error=_ERRORS.get(getattr(error, "errno", None), str(error)))

    def close(self) -> None:
        """End the session."""
        self.session.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()


for _name in "ls", "read", "write", "edit", "grep", "glob", "delete":
    setattr(WetwareSandbox, _name, _reporting(getattr(BaseSandbox, _name)))
    setattr(WetwareSandbox, f"a{_name}", _reporting_async(getattr(BaseSandbox, f"a{_name}")))


def _absolute(path: str) -> str:
    if not path.startswith("/"):
        raise OSError(errno.EINVAL, "deepagents requires an absolute path")
    return path


def _response(result: Result, output: str) -> ExecuteResponse:
    if result.exit_code is not None:
        return ExecuteResponse(output, result.exit_code)
    limit = result.reason.which if isinstance(result.reason, Limit) else ""
    code = _TIMED_OUT if is_deadline(result.reason) else _KILLED
    return ExecuteResponse(f"{output}\nThe command {result.reason}.", code, truncated=limit == "output")
