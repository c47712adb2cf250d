"""Patches for packages that cannot work unchanged in a guest, applied when they are imported."""

from __future__ import annotations

import contextvars
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import display
from wetware.guest.runner.linear_algebra import raise_failures

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

__all__ = ["ADAPTED"]


def _run_synchronously(module: ModuleType) -> None:
    """Make `anyio.to_thread.run_sync` call its function synchronously, like `asyncio.to_thread`."""

    async def run_sync(
        _backend: object,
        func: Callable[..., Any],
        args: tuple[Any, ...],
        /,
        *_more: object,
        **_options: object,
    ) -> Any:
        return contextvars.copy_context().run(func, *args)

    module.AsyncIOBackend.run_sync_in_worker_thread = classmethod(run_sync)


def _run_on_join(name: str) -> Callable[[ModuleType], None]:
    """Return a patch that makes a progress display thread run once, when it is joined."""

    def adapt(module: ModuleType) -> None:
        thread: Any = getattr(module, name, None)
        if thread is not None:
            thread.start = lambda _self: None
            thread.join = lambda self, timeout=None: self.run()  # noqa: ARG005 - as of threads

    return adapt


def _without_monitor(module: ModuleType) -> None:
    """Disable tqdm's monitor thread: tqdm warns if it cannot start it."""
    module.tqdm.monitor_interval = 0


def _show_plotly(module: ModuleType) -> None:
    """Replace plotly's `show`, which looks for a browser."""
    module.__dict__["show"] = display.show


def _show_altair(module: ModuleType) -> None:
    """Replace altair's `show`, which requires IPython."""
    module.TopLevelMixin.show = display.show


def _capture_in_python(module: ModuleType) -> None:
    """Make pytest capture at the `sys` level: WASI has no `os.dup2`, and a guest has no subprocesses."""
    vars(module).update(FDCapture=module.SysCapture, FDCaptureBinary=module.SysCaptureBinary)


def _without_fault_handler(module: ModuleType) -> None:
    """Disable pytest's fault handler, which duplicates standard error. A guest receives no signals."""
    for hook in ("configure", "unconfigure", "enter_pdb", "exception_interact"):
        vars(module).pop(f"pytest_{hook}", None)


ADAPTED: Final = {
    "_pytest.capture": _capture_in_python,
    "_pytest.faulthandler": _without_fault_handler,
    "altair": _show_altair,
    "anyio._backends._asyncio": _run_synchronously,
    "numpy.linalg._linalg": raise_failures,
    "plotly.io._renderers": _show_plotly,
    "rich.live": _run_on_join("_RefreshThread"),
    "rich.progress": _run_on_join("_TrackThread"),
    "tqdm.std": _without_monitor,
}
"""The patch for each module, by name."""
