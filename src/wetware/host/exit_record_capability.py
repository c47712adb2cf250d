"""Serves the record of an exited process as `process.capnp:Process`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NoReturn

from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.errors import LocalError
from wetware.host.process import new_process_id, output_not_retained_error
from wetware.host.process_stack import ended_error
from wetware.schema.process_capnp import Process_Server
from wetware.spawn.process_info import exit_reason_fields, info_fields
from wetware.wasm.streams.write_times import WRITE_TIMES_OFFSET

if TYPE_CHECKING:
    from wetware.host.executor_capability import ExecutorFacade
    from wetware.host.exit_records import ExitRecord

__all__ = ["ExitRecordFacade"]


class ExitRecordFacade(Process_Server):
    """A process that was looked up after its exit. It can be read until its holder's account is revoked."""

    __slots__ = ("_executor_facade", "_record")

    def __init__(self, view: ExecutorFacade, record: ExitRecord) -> None:
        self._executor_facade = view
        self._record = record

    def _checked_record(self) -> ExitRecord:
        self._executor_facade.check()
        return self._record

    async def wait(self, *, context: object) -> Any:
        return {"exit_code": self._checked_record().reason.wait_code}

    async def monitor(self, *, context: object) -> Any:
        return {"event": str(self._checked_record().reason)}

    async def reason(self, *, context: object) -> Any:
        return {"reason": exit_reason_fields(self._checked_record().reason)}

    async def id(self, *, context: object) -> Any:
        record = self._checked_record()
        record.id = record.id or new_process_id()
        return {"id": record.id}

    async def info(self, *, context: object) -> Any:
        return {"info": info_fields(self._checked_record().info, self._executor_facade.remote_nodes.name)}

    async def log(self, *, stderr: bool, offset: int, limit: int, wait: bool, context: object) -> Any:
        record = self._checked_record()
        if (tail := record.stderr if stderr else record.stdout) is None:
            raise output_not_retained_error(record.info.pid, stderr=stderr)
        if WRITE_TIMES_OFFSET <= offset < 2 * WRITE_TIMES_OFFSET and (times := record.times[stderr]):
            return {
                "content": times.encode(offset - WRITE_TIMES_OFFSET, limit),
                "offset": times.reply_offset(offset),
            }
        start, content = tail
        begin = min(max(offset - start, 0), len(content))
        end = begin + limit
        return {"content": content[begin:end], "offset": start + begin, "ended": end >= len(content)}

    async def stack(self, *, context: object) -> NoReturn:
        record = self._checked_record()
        raise ended_error(record.info.pid, record.reason)

    async def bootstrap(self, *, context: object) -> NoReturn:
        raise DisconnectedError(self._description())

    async def _ignore(self, **_arguments: object) -> None:
        self._executor_facade.check()

    async def _refuse(self, **_arguments: object) -> NoReturn:
        raise LocalError(f"{self._description()}; only its exit reason and its log can be read")

    def _description(self) -> str:
        record = self._checked_record()
        return f"process {record.info.pid} has ended: {record.reason}"

    kill = unlink = unlink_local = close_stdin = _ignore
    pause = suspend = resume = link = link_local = address = _refuse
    write_stdin = read_stdout = read_stderr = tree_status = _refuse
