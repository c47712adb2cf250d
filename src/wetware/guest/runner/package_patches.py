"""Patches for packages that cannot work unchanged in a guest, applied when they are imported."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import os
import sys
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NoReturn, cast

from wetware.base.wrapping import wrap_method
from wetware.guest import display
from wetware.guest.runner import figures, trio_support
from wetware.guest.runner.float_errors import warn_of_error_modes
from wetware.guest.runner.integer_width import warn_of_32_bit_numpy
from wetware.guest.runner.linear_algebra import patch_linalg_to_raise_errors

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from types import ModuleType, SimpleNamespace

__all__ = [
    "MODULE_PATCHES",
    "STANDARD_LIBRARY_PATCHES",
    "has_patch",
    "patch_when_executed",
    "patching",
    "remove_stream_patches",
]


def has_patch(name: str) -> bool:
    """Return whether a module must be executed within `patching`."""
    return name in MODULE_PATCHES or name in _IMPORT_CONTEXTS


@contextlib.contextmanager
def patching(name: str, module: ModuleType) -> Iterator[None]:
    """Apply a module's patches before and after the block, which executes it."""
    with _IMPORT_CONTEXTS.get(name, contextlib.nullcontext)():
        yield
    if name in MODULE_PATCHES:
        MODULE_PATCHES[name](module)


def patch_when_executed(spec: ModuleSpec) -> None:
    """Make the loader of a source file apply the module's patch, if there is one."""
    loader = spec.loader
    if has_patch(spec.name) and isinstance(loader, SourceFileLoader):

        def exec_module(module: ModuleType) -> None:
            with patching(spec.name, module):
                type(loader).exec_module(loader, module)

        vars(loader)["exec_module"] = exec_module


def remove_stream_patches() -> None:
    """Let pytest redirect descriptors in a subprocess, whose standard streams are ordinary files."""
    del MODULE_PATCHES["_pytest.capture"]


def _run_synchronously(module: ModuleType) -> None:
    """Make `anyio.to_thread.run_sync` run functions synchronously, unless the loop `uses_threads`."""
    in_thread = module.AsyncIOBackend.run_sync_in_worker_thread.__func__

    async def run_sync(
        backend: object,
        func: Callable[..., Any],
        args: tuple[Any, ...],
        /,
        *more: object,
        **options: object,
    ) -> Any:
        if getattr(asyncio.get_running_loop(), "uses_threads", False):
            return await in_thread(backend, func, args, *more, **options)
        return contextvars.copy_context().run(func, *args)

    module.AsyncIOBackend.run_sync_in_worker_thread = classmethod(run_sync)


def _patch_thread_to_run_when_joined(name: str) -> Callable[[ModuleType], None]:
    """Return a patch that makes a progress bar's thread run synchronously, once, when it is joined.

    A real thread would prevent saving the session while the display is open.
    """

    def adapt(module: ModuleType) -> None:
        thread: Any = getattr(module, name, None)
        if thread is not None:
            thread.start = lambda _self: None
            thread.join = lambda self, timeout=None: self.run()  # noqa: ARG005 - as of threads

    return adapt


def _disable_tqdm_monitor(module: ModuleType) -> None:
    """Disable tqdm's monitor thread: it never ends, and would prevent saving the session."""
    module.tqdm.monitor_interval = 0


def _show_plotly(module: ModuleType) -> None:
    """Replace plotly's `show` function, because the original tries to open a browser."""
    module.__dict__["show"] = display.show


def _show_altair(module: ModuleType) -> None:
    """Replace altair's `show` function, because the original requires IPython."""
    module.TopLevelMixin.show = display.show


def _make_pytest_capture_at_sys_level(module: ModuleType) -> None:
    """Make pytest capture output by replacing `sys.stdout` and `sys.stderr`, not their file descriptors.

    Redirecting them would slow down all later output of the session.
    """
    vars(module).update(FDCapture=module.SysCapture, FDCaptureBinary=module.SysCaptureBinary)


def _hide_data_from_pytest_cache(module: ModuleType) -> None:
    """Make pytest ignore a job's data in `__pycache__`, which it reads without the import system."""
    from wetware.guest.runner.data_files import is_data_only

    read = vars(module)["_read_pyc"]

    def read_own(source: Path, pyc: Path, *more: object) -> object:
        try:
            return None if is_data_only(str(pyc)) else read(source, pyc, *more)
        except OSError:
            return None

    vars(module)["_read_pyc"] = read_own


def _hide_data_from_pip_settings(module: ModuleType) -> None:
    """Make pip ignore a job's data among its configuration files, unless `PIP_CONFIG_FILE` names it."""
    from wetware.guest.runner.data_files import is_data_only

    parse = vars(module.Configuration)["_construct_parser"]

    def parse_own(configuration: object, path: str) -> object:
        is_data = path != os.environ.get("PIP_CONFIG_FILE") and Path(path).is_file() and is_data_only(path)
        return parse(configuration, os.devnull if is_data else path)

    module.Configuration._construct_parser = parse_own  # noqa: SLF001 - pip has no public interface


def _disable_fault_handler(module: ModuleType) -> None:
    """Disable pytest's fault handler, which calls `os.dup` on standard error.

    The handler is of no use in a guest, which receives no signals.
    """
    for hook in ("configure", "unconfigure", "enter_pdb", "exception_interact"):
        vars(module).pop(f"pytest_{hook}", None)


def _disable_threadpoolctl_search(module: ModuleType) -> None:
    """Stop threadpoolctl from searching for native thread pools: there are none, and ctypes would fail."""
    module.ThreadpoolController._load_libraries = lambda _self: None  # noqa: SLF001 - it has no public switch


def _patch_from(name: str, function: str) -> Callable[[ModuleType], None]:
    """Return a patch that loads its module of `guest/multiprocess/` only when it is applied."""
    return lambda module: getattr(import_module(f"wetware.guest.multiprocess.{name}"), function)(module)  # noqa: PLW0108 - it is lazy


def _keep_joblib_serial(module: ModuleType) -> None:
    """Stop joblib from starting workers. They would need `mmap`, and would prevent saving the session."""
    vars(module)["mp"] = None


def _hide_runner_from_coverage(module: ModuleType) -> None:
    """Keep coverage.py from measuring built-in modules: its report would fail for lack of the sources."""

    def reason(original: Callable[..., str | None], _self: object, file: str, frame: object) -> str | None:
        is_built_in = file.startswith(("/0/", "/python/", "/bundled/", "/world/")) and not Path(file).exists()
        return "is part of the interpreter" if is_built_in else original(file, frame)

    wrap_method(module.InOrOut, "check_include_omit_etc", reason)


def _add_scripts_to_venv(module: ModuleType) -> None:
    """Give virtual environments `activate` and `pip`. The guest's standard library has no data files."""

    def setup_scripts(_self: object, context: SimpleNamespace) -> None:
        folder = Path(context.bin_path)
        (folder / "activate").write_text(
            f'export VIRTUAL_ENV={module.shlex.quote(context.env_dir)}\nPATH="$VIRTUAL_ENV/bin:$PATH"\n'
            'deactivate() { PATH=${PATH#"$VIRTUAL_ENV/bin:"}; unset VIRTUAL_ENV; }\n'
        )
        for name in ("pip", "pip3", "pytest"):
            (folder / name).unlink(missing_ok=True)  # writing would follow a link
            module.shutil.copy(f"/usr/bin/{name}", folder / name)

    module.EnvBuilder.setup_scripts = setup_scripts


class _NoCipher:
    """Stands for any part of `cryptography`, and refuses to be called."""

    def __getattr__(self, name: str) -> _NoCipher:
        if name.startswith("_"):
            raise AttributeError(name)
        return self

    def __call__(self, *_args: object, **_named: object) -> NoReturn:
        raise NotImplementedError("this PDF is encrypted with AES, which the sandbox lacks: decrypt it first")


@contextlib.contextmanager
def _without_cryptography() -> Iterator[None]:
    """Let pdfminer import the ciphers that it needs only for encrypted files."""
    names = "cryptography.hazmat.backends", "cryptography.hazmat.primitives.ciphers"
    stand_ins = {} if find_spec("cryptography") else dict.fromkeys(names, cast("ModuleType", _NoCipher()))
    sys.modules.update(stand_ins)
    try:
        yield
    finally:
        for name in stand_ins:
            del sys.modules[name]


@contextlib.contextmanager
def _without_python_api() -> Iterator[None]:
    """Hide `ctypes.pythonapi` from dill, which would call it. Other packages import it, but never call it."""
    names = vars(import_module("ctypes"))
    hidden = {name: names.pop(name) for name in {"pythonapi"} & names.keys()}
    try:
        yield
    finally:
        names.update(hidden)


@contextlib.contextmanager
def _with_greenlet() -> Iterator[None]:
    """Let SQLAlchemy import a substitute for greenlet, which would mislead other packages."""
    from wetware.guest.runner import sqlalchemy_greenlet

    sys.modules.setdefault("greenlet", sqlalchemy_greenlet)
    try:
        yield
        names = vars(sys.modules["sqlalchemy.util.concurrency"])
        names["greenlet_spawn"] = partial(sqlalchemy_greenlet.spawn_in_turn, names["greenlet_spawn"])
        # From 2.1 on, it imports greenlet on first use.
        getattr(names.get("_concurrency_shim"), "greenlet", None)
    finally:
        if sys.modules["greenlet"] is sqlalchemy_greenlet:
            del sys.modules["greenlet"]


def _add_hints_to_streamlit(module: ModuleType) -> None:
    """Put the hint into the message of an application's error, which Streamlit catches, logs and shows."""
    from wetware.guest.runner.hints import streamlit_hint

    def report(original: Callable[..., object], ex: BaseException) -> object:
        if isinstance(ex, ImportError) and (hint := streamlit_hint(ex)) and hint not in ex.msg:
            ex.msg += f". {hint}"
        return original(ex)

    for name in {"_log_uncaught_app_exception", "show_uncaught_app_exception"} & vars(module).keys():
        vars(module)[name] = partial(report, vars(module)[name])


def _trust_node_roots(module: ModuleType) -> None:
    """Make truststore use the default authorities. It would look for their files, and then trust none."""
    vars(module)["_configure_context"] = lambda context: contextlib.nullcontext(
        context.set_default_verify_paths()
    )


_IMPORT_CONTEXTS: Final[dict[str, Callable[[], contextlib.AbstractContextManager[object]]]] = {
    **trio_support.IMPORT_CONTEXTS,
    "dill._dill": _without_python_api,
    "pdfminer.pdfdocument": _without_cryptography,
    "sqlalchemy.util.concurrency": _with_greenlet,
}

STANDARD_LIBRARY_PATCHES: Final = {
    "venv": _add_scripts_to_venv,
    "multiprocessing": _patch_from("contexts", "patch_contexts"),
    "multiprocessing.connection": _patch_from("connections", "patch_connections"),
    "multiprocessing.synchronize": _patch_from("contexts", "patch_locks"),
    "multiprocessing.heap": _patch_from("shared_values", "patch_heap"),
    "multiprocessing.sharedctypes": _patch_from("shared_values", "patch_shared_types"),
    "multiprocessing.shared_memory": _patch_from("shared_blocks", "patch_shared_memory"),
    "multiprocessing.managers": _patch_from("shared_blocks", "patch_managers"),
    "concurrent.futures.process": _patch_from("process_pools", "patch_executor"),
    "multiprocessing.pool": _patch_from("process_pools", "patch_pool"),
}
"""The patch for each module of the standard library, by name."""

MODULE_PATCHES: Final[dict[str, Callable[[Any], object]]] = {
    **figures.MODULE_PATCHES,
    **trio_support.MODULE_PATCHES,
    "_pytest.assertion.rewrite": _hide_data_from_pytest_cache,
    "_pytest.capture": _make_pytest_capture_at_sys_level,
    "_pytest.faulthandler": _disable_fault_handler,
    "altair": _show_altair,
    "anyio._backends._asyncio": _run_synchronously,
    "coverage.inorout": _hide_runner_from_coverage,
    "joblib._multiprocessing_helpers": _keep_joblib_serial,
    "numpy": warn_of_32_bit_numpy,
    "numpy._core._ufunc_config": warn_of_error_modes,
    "numpy.linalg._linalg": patch_linalg_to_raise_errors,
    "pip._internal.configuration": _hide_data_from_pip_settings,
    "plotly.io._renderers": _show_plotly,
    "rich.live": _patch_thread_to_run_when_joined("_RefreshThread"),
    "rich.progress": _patch_thread_to_run_when_joined("_TrackThread"),
    "streamlit.error_util": _add_hints_to_streamlit,
    "threadpoolctl": _disable_threadpoolctl_search,
    "tqdm.std": _disable_tqdm_monitor,
    "truststore._openssl": _trust_node_roots,
}
"""The patch for each module, by name."""
