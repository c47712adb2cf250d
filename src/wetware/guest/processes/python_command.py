"""The commands `python`, `pip` and `pytest`.

A subprocess starts from the same memory image as the sandbox's first process, so it has that program's
packages and preloaded modules, but none of its variables. It runs this module instead of the program.
"""

from __future__ import annotations

import builtins
import contextlib
import io
import linecache
import os
import runpy
import signal
import sys
import textwrap
import warnings
from importlib.machinery import BuiltinImporter, PathFinder, SourceFileLoader
from types import ModuleType
from typing import TYPE_CHECKING, Final

from wetware.guest import host, snippets
from wetware.guest.processes import command_line, descriptors, import_order, pytest_capture, signals
from wetware.guest.runner import (
    bytecode_cache,
    command_view,
    installed_modules,
    os_functions,
    output,
    package_patches,
    preload,
    time_zone,
)

if TYPE_CHECKING:
    from wetware.guest.runner.library_path import Snapshot

__all__ = ["end_by_interrupt", "main"]

_MODULE_BY_COMMAND: Final = {"pip": "pip", "pip3": "pip", "pytest": "pytest"}
_FLAG_BY_VARIABLE: Final = {
    "PYTHONUNBUFFERED": "u",
    "PYTHONSAFEPATH": "P",
    "PYTHONOPTIMIZE": "O",
    "PYTHONNOUSERSITE": "s",
    "PYTHONDONTWRITEBYTECODE": "B",
}
_FIELD_BY_FLAG: Final = {
    "E": "ignore_environment",
    "I": "isolated",
    "O": "optimize",
    "P": "safe_path",
    "S": "no_site",
    "s": "no_user_site",
    "B": "dont_write_bytecode",
}


def main(snapshot: Snapshot, program: import_order.Program) -> bool:
    """Run the command. Return False, because the process does not stay."""
    start = host.process_start()
    _become_subprocess(start)
    sys.orig_argv = start["arguments"] or ["python"]
    module = _MODULE_BY_COMMAND.get(start["path"].rpartition("/")[2])
    line = command_line.parse([*(["-P", "-m", module] if module else []), *sys.orig_argv[1:]])
    _apply_options(line)
    bytecode_cache.install()
    import_order.install(snapshot, program)
    names = vars(sys.modules["__main__"])
    if "i" not in line.flags or line.arguments or line.values.keys() & "cm":
        _run(line, names)
    if "i" in line.flags:
        with import_order.library_first():
            import code

        code.interact("", local=names, exitmsg="")
    return False


def _become_subprocess(start: host.ProcessStart) -> None:
    host.IN_SUBPROCESS.append(start["pid"])
    descriptors.inherit(start["descriptors"], dict(start.get("ports", ())))
    output.open_inherited_streams({number for number, *_ in start["descriptors"]})
    vars(host)["STDIN"] = -1  # so that event loops wait for descriptor 0 as for any other pipe
    snippets.remove_snippet_runner()
    package_patches.remove_stream_patches()
    package_patches.MODULE_PATCHES["_pytest.capture"] = pytest_capture.patch_capture
    os.environ.clear()
    for name, _, value in (each.partition("=") for each in start["environment"]):
        if name:
            os.environ[name] = value
    time_zone.refresh()
    if start["directory"] != "/":
        os.chdir(start["directory"])
    os_functions.umask(start["umask"])
    command_view.enable()
    signals.inherit(start["ignored"])
    preload.reseed()
    installed_modules.explain_in_command(start.get("linking_problem", ""))
    if start["has_data_files"]:
        from wetware.guest.runner.data_files import hide_from_imports

        hide_from_imports()
    program = sys.modules["__main__"] = ModuleType("__main__")
    vars(program).update(__builtins__=builtins, __loader__=BuiltinImporter)


def _apply_options(line: command_line.CommandLine) -> None:
    variables = {} if "E" in line.flags else dict(os.environ)
    line.flags += "".join(
        flag for name, flag in _FLAG_BY_VARIABLE.items() if variables.get(name, "").strip("0")
    )
    if "u" in line.flags:
        output.stop_buffering()
    if codec := variables.get("PYTHONIOENCODING"):
        encoding, _, errors = codec.partition(":")
        for stream in (sys.stdin, sys.stdout, sys.stderr):
            if isinstance(stream, io.TextIOWrapper):
                handler = stream.errors if stream is sys.stderr else errors or "strict"
                stream.reconfigure(encoding=encoding or None, errors=handler)
    fields = {name: line.flags.count(flag) for flag, name in _FIELD_BY_FLAG.items() if flag in line.flags}
    if "dev" in line.values.get("X", ()) or variables.get("PYTHONDEVMODE"):
        fields["dev_mode"] = True
    if fields:
        vars(sys)["flags"] = sys.flags.__replace__(**fields)  # type: ignore[attr-defined, unused-ignore]  # missing from the stubs
        SourceFileLoader.source_to_code.__kwdefaults__ = {"_optimize": min(sys.flags.optimize, 2)}
    for name, equals, value in (each.partition("=") for each in line.values.get("X", ())):
        vars(sys)["_xoptions"][name] = value if equals else True
    options = [*variables.get("PYTHONWARNINGS", "").split(","), *line.values.get("W", ())]
    sys.warnoptions[:] = filter(None, ["default" * sys.flags.dev_mode, *options])
    vars(warnings)["_processoptions"](sys.warnoptions)


def _run(line: command_line.CommandLine, names: dict[str, object]) -> None:
    def begin(arguments: list[str], folder: str) -> None:
        sys.argv = arguments
        sys.path[:0] = [] if "P" in line.flags else [folder]
        import_order.forget_overridden_modules()

    if "c" in line.values:
        begin(["-c", *line.arguments], "")
        source = line.values["c"][0]
        if source.lstrip("\n").startswith((" ", "\t")):
            source = textwrap.dedent(source)
        linecache.cache["<string>"] = len(source), None, source.splitlines(keepends=True), "<string>"
        _execute(source, "<string>", names)
    elif "m" in line.values:
        begin(["-m", *line.arguments], os.getcwd())  # noqa: PTH109 - `Path` is slower
        _run_module(line.values["m"][0])
    elif line.arguments[:1] in ([], ["-"]):
        begin(line.arguments or [""], "")
        names["__file__"] = "<stdin>"
        _execute(sys.stdin.buffer.read() if sys.stdin else b"", "<stdin>", names)
    else:
        path = os.path.abspath(line.arguments[0])  # noqa: PTH100 - as above
        # `runpy` would find the `__main__` of the sandbox's own program instead.
        if (
            not path.endswith(".py")
            and not path.startswith("/dev/")
            and (spec := PathFinder.find_spec("__main__", [path]))
        ):
            sys.argv, sys.path[:0] = line.arguments, [path]
            import_order.forget_overridden_modules()
            names.update(__file__=spec.origin, __loader__=spec.loader, __spec__=spec, __package__="")
            exec(spec.loader.get_code("__main__"), names)  # type: ignore[union-attr]  # noqa: S102 - the purpose
            return
        begin(line.arguments, os.path.dirname(os.path.realpath(path)))  # noqa: PTH120 - as above
        names.update(__file__=path, __cached__=None, __loader__=SourceFileLoader("__main__", path))
        _execute((b"#" if "x" in line.flags else b"") + _read_script(path), path, names)


def _read_script(path: str) -> bytes:
    try:
        with open(path, "rb") as file:  # noqa: PTH123 - as above
            return file.read()
    except OSError as error:
        command_line.fail(
            f"{sys.orig_argv[0]}: can't open file {path!r}: [Errno {error.errno}] {error.strerror}"
        )


def _execute(source: str | bytes, name: str, names: dict[str, object]) -> None:
    code = compile(source, name, "exec", dont_inherit=True, optimize=min(sys.flags.optimize, 2))
    exec(code, names)  # noqa: S102 - running the program is the purpose


def _run_module(name: str) -> None:
    if name == "pip":
        from wetware.guest import pip_command

        raise SystemExit(pip_command.main(sys.argv[1:]))
    if name != "ensurepip":  # `venv` runs it, but pip is built in
        vars(runpy)["_run_module_as_main"](name)


def end_by_interrupt() -> None:
    """End by SIGINT, as CPython does after an uncaught `KeyboardInterrupt`, so that a shell stops too."""
    with contextlib.suppress(OSError):
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signals.raise_signal(signal.SIGINT)
