"""The keyword arguments of functions, for editors and type checkers.

`python3 make.py options` writes this from `spawn/options.py`. Do not edit it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.services.host_spec import HostSpec
from wetware.spawn.spec import CommonSpec

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

    from wetware.base.limit_table import LimitSpec
    from wetware.base.typed_values.envelope import Typed
    from wetware.spawn.options import CallIn
    from wetware.wasm.limits import Limits


class SandboxSpec(CommonSpec, HostSpec, total=False):
    """The options of runs and interpreters: those of `CommonSpec` and `HostSpec`, and the following.

    Attributes:
        values: Global variables to define, by name.
        files: Files to create in the current directory, even a granted one. A result has the files that the
            code has created or changed.
        packages: What the code may import besides the standard library: requirements such as "jinja2>=3", and
            directories of wheels as `Path`. If a directory is given, the package index (PyPI) is not used.
        imports: Modules to preload, from the standard library or `packages`, so that processes start faster.
            They are imported once, in a process without capabilities.
        typed: The dataclasses, models, enums and named tuples that results can have. Other ones arrive as
            stand-ins (`docs/reference/values.md`). True lists none.
        call_in: Where host functions and tools run: where the "caller" would have called them, in a "thread",
            or on the event loop of the "node". The default is "caller" for sandboxes and blocking calls. For
            other awaited calls it is "node", and for their tools "thread".
        pool_processes: The value of `os.cpu_count()`, and so the default size of a process pool.
    """

    values: Mapping[str, object] | None
    files: Mapping[str, bytes | str] | None
    packages: Sequence[str | Path]
    imports: Sequence[str]
    typed: Typed
    call_in: CallIn | None
    pool_processes: int | None


class RunSpec(SandboxSpec, total=False):
    """The options of a run: those of `SandboxSpec`, and the following.

    Attributes:
        timeout: When the run is stopped: seconds, or text such as "5s". It sets the limit `deadline`, or
            lowers one that `limits` has.
        stdin: The standard input, as text or bytes.
        on_output: Called with text from stdout and stderr as it is printed. It also receives the output of a
            run that is stopped, or whose node is lost.
        shell: Whether the source is a command for `bash -c` instead of Python.
        cwd: The working directory of that command.
    """

    timeout: float | str | None
    stdin: str | bytes
    on_output: Callable[[str], object] | None
    shell: bool
    cwd: str | None


class InterpreterSpec(SandboxSpec, total=False):
    """The options of an interpreter: those of `SandboxSpec`, and the following.

    Attributes:
        installable: The packages that snippets and commands may add with `pip install`, with their
            dependencies: requirements such as "jinja2>=3", or "*" for any. By default, none.
        step_limits: The `deadline`, `cpu` and `output` of each snippet. A snippet that exceeds one is
            interrupted. By default, a resumed session has those that it was saved with.
    """

    installable: Sequence[str]
    step_limits: Limits | LimitSpec | None


class SessionSpec(InterpreterSpec, total=False):
    """The options of an agent's session: those of `InterpreterSpec`, and the following.

    Attributes:
        reported_errors: More exception classes whose messages the model sees if a tool raises them.
    """

    reported_errors: Sequence[type[Exception]]
