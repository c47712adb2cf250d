"""Rejects a program that cannot compile, before it replaces a working one."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from typing import TYPE_CHECKING, Final

from wetware.cli.apply import syntax_errors
from wetware.errors import LimitError, LocalError, NotRunnableError, WetwareError
from wetware.sandbox.function_source import CheckedSource
from wetware.wasm.binary.module import ModuleKind, kind_of
from wetware.wasm.loading.loader import program_bytes
from wetware.wasm.python.bundle import MAIN_FILE_NAME, is_bundle, unbundle

if TYPE_CHECKING:
    from pathlib import Path

    from wetware.cluster_client import ClusterClient

__all__ = ["check_program", "check_snippet"]

CHECK_TIMEOUT_SECONDS: Final = 60.0


async def check_program(client: ClusterClient, path: Path, app: str) -> None:
    """Check a program file or folder. `app` is the value of `--app`, or empty. Raises `WetwareError`."""
    if is_bundle(content := await program_bytes(path)):
        files = {name: each for name, each in unbundle(content).items() if name.endswith(".py")}
        if path.suffix == ".py" and len(files) == 1:  # so that the error has the script's own name
            await _check_python(client, {path.name: files[MAIN_FILE_NAME]}, [path.name], is_snippet=False)
        else:
            module = app.rpartition(":")[0].replace(".", "/")
            roots = [MAIN_FILE_NAME, f"{module}.py", f"{module}/__init__.py"]
            await _check_python(client, files, roots, is_snippet=False)
    elif kind_of(content) is ModuleKind.OTHER:
        raise LocalError(f"the program {path.name} is not WebAssembly: use a .wasm, .wat or .py file")
    else:
        from wetware.node import Node  # only now: it is slow to import

        try:
            async with Node(features=False) as node:
                with contextlib.suppress(LimitError):  # the cluster's limits may be higher
                    await node.load(content)
        except NotRunnableError as error:
            if not any(isinstance(each, LimitError) for each in error.problems):
                raise


async def check_snippet(client: ClusterClient, source: str, name: str) -> CheckedSource:
    """Check and return the source of a queue or a function, from the file `name`. Raises `LocalError`."""
    await _check_python(client, {name: source.encode()}, [name], is_snippet=True)
    return CheckedSource(source)


async def _check_python(
    client: ClusterClient, files: dict[str, bytes], roots: list[str], *, is_snippet: bool
) -> None:
    """Raise `LocalError` if a guest rejects the source. Its Python may differ from the one that runs `ww`."""
    source = f"{inspect.getsource(syntax_errors)}first_syntax_error(**given)"
    values = {"given": {"files": files, "roots": roots, "is_snippet": is_snippet}}
    problem = None
    with contextlib.suppress(WetwareError, TimeoutError):  # a full node must not prevent a deployment
        async with asyncio.timeout(CHECK_TIMEOUT_SECONDS):
            problem = (await (await client.reached()).run(source, values=values)).value
    if problem is None and (problem := _problem_on_host(files, roots, is_snippet=is_snippet)):
        from wetware.node import Node  # only now: its first guest on a machine is slow to start

        async with Node(features=False) as node:
            result = await node.run(source, values=values)
        problem = result.value if result.ok else problem
    if problem:
        raise LocalError(f"the program does not compile: {problem!s:.500}")


def _problem_on_host(files: dict[str, bytes], roots: list[str], *, is_snippet: bool) -> str:
    try:
        return syntax_errors.first_syntax_error(files, roots, is_snippet=is_snippet)
    except RecursionError, MemoryError:  # caught only here: in a guest, a low limit could be the cause
        return "an expression is too long or too deeply nested"
