"""Packages that cannot work in a guest as they are, and what is changed in them once they are imported."""

from __future__ import annotations

import contextvars
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import display
from wetware.guest.runner.linear_algebra import raise_failures

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

__all__ = ["ADAPTED"]


def _run_at_once(module: ModuleType) -> None:
    """`anyio.to_thread.run_sync` runs its function at once, as `asyncio.to_thread` does."""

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


def _work_when_joined(name: str) -> Callable[[ModuleType], None]:
    """Have a thread that only shows how far something is do that once, at its end."""

    def adapt(module: ModuleType) -> None:
        thread: Any = getattr(module, name, None)
        if thread is not None:
            thread.start = lambda _self: None
            thread.join = lambda self, timeout=None: self.run()  # noqa: ARG005 - as of threads

    return adapt


def _without_monitor(module: ModuleType) -> None:
    """`tqdm` watches its bars in a thread, and warns where there can be none."""
    module.tqdm.monitor_interval = 0


def _show_plotly(module: ModuleType) -> None:
    """`show` of figures looks for a browser."""
    module.__dict__["show"] = display.show


def _show_altair(module: ModuleType) -> None:
    """`show` of charts asks for IPython."""
    module.TopLevelMixin.show = display.show


def _capture_in_python(module: ModuleType) -> None:
    """Pytest captures output by `os.dup2`, which WASI does not have; no child process could write there."""
    vars(module).update(FDCapture=module.SysCapture, FDCaptureBinary=module.SysCaptureBinary)


def _without_fault_handler(module: ModuleType) -> None:
    """Pytest duplicates standard error for the tracebacks of signals, of which a program gets none."""
    for hook in ("configure", "unconfigure", "enter_pdb", "exception_interact"):
        vars(module).pop(f"pytest_{hook}", None)


ADAPTED: Final = {
    "_pytest.capture": _capture_in_python,
    "_pytest.faulthandler": _without_fault_handler,
    "altair": _show_altair,
    "anyio._backends._asyncio": _run_at_once,
    "numpy.linalg._linalg": raise_failures,
    "plotly.io._renderers": _show_plotly,
    "rich.live": _work_when_joined("_RefreshThread"),
    "rich.progress": _work_when_joined("_TrackThread"),
    "tqdm.std": _without_monitor,
}
"""By the module's name."""
