"""The program behind a sandbox's `python` command.

Invariants:

1. A child starts from a memory image of the root's program, taken before that program ran. It has the same
   packages, but nothing of the root's memory. With installed native modules, it starts from the image of
   another interpreter (`child_interpreters.py`), of which no snapshot is taken.
2. It has no channel to the host, and no capability but the sandbox's installer.
"""

from __future__ import annotations

import contextlib
import posixpath
from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.process_calls import RUN_AS_COMMAND
from wetware.base.hash_seed import SEED_VARIABLE, WORK_SEED_VARIABLE
from wetware.errors import LocalError
from wetware.wasm.common.traps import EndOfProcess, trap
from wetware.wasm.component.linkage import MAX_IMPORTED_ITEMS
from wetware.wasm.files.file_types import FileError
from wetware.wasm.memory.allowances import prepaid_bytes
from wetware.wasm.memory.memory_budget import TABLE_ELEMENT_BYTES, MemoryBudget
from wetware.wasm.posix.component_files import share_files
from wetware.wasm.posix.process import MAX_LISTED_WORDS
from wetware.wasm.posix.python.state import state_of
from wetware.wasm.python.installed_modules import SITE_PACKAGES
from wetware.wasm.python.program import PythonProgram
from wetware.wasm.python.resumed import ResumedProgram
from wetware.wasm.unsafe.component import ComponentImports

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from wetware.wasm.posix.process import SandboxProcess
    from wetware.wasm.python.import_inputs import ImportInputs
    from wetware.wasm.python.loaded_interpreter import Runner
    from wetware.wasm.runtime.caller import Caller, Guest
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.unsafe.store import Store

__all__ = ["linking_problem", "python_program", "report_to_user", "variables_of"]

_MAX_COMPARED_ENTRIES: Final = 10_000
"""A child that sees more files does not use the preloaded image."""
_MAX_SEARCHED_FOLDERS: Final = 32


def python_program(root: Caller, runner: Runner | None = None, problem: str = "") -> PythonProgram:
    """Return a program for the Python children of a sandbox. Raises `LocalError`.

    `runner` replaces the root's interpreter. `problem` says why an installed native module may be missing.
    """
    program = root.program
    assert isinstance(program, PythonProgram)
    if runner is None and isinstance(program, ResumedProgram) and not _has_command(program.runner):
        raise LocalError(
            "an earlier version of wetware saved this session, and its interpreter cannot be a subprocess: "
            "run the code as a snippet, or start a new session"
        )
    return _ChildProgram(program, program.traceback_name(root), runner or program.runner, problem)


def linking_problem(child: Caller) -> str:
    """Return the `problem` of a child's program."""
    return child.program.problem if isinstance(child.program, _ChildProgram) else ""


def _has_command(runner: Runner) -> bool:
    with ComponentImports(
        runner.linkage.engine, runner.component, MAX_IMPORTED_ITEMS, len(runner.modules)
    ) as imports:
        return any("process-start" in each.functions for each in imports.interfaces)


def variables_of(env: Sequence[bytes]) -> dict[str, str]:
    """Return a process's environment by name."""
    entries = (each.decode(errors="replace").partition("=") for each in env)
    return {name: value for name, _, value in entries}


def _visible_entries(process: SandboxProcess, variables: Mapping[str, str]) -> Iterator[str]:
    """Yield the names of the files and modules that an import in this process could find by a short path."""
    words = [each.decode(errors="replace") for each in process.argv[:MAX_LISTED_WORDS]]
    # An interpreter in a virtual environment is `bin/python`.
    prefixes = "/usr/local", variables.get("VIRTUAL_ENV"), posixpath.dirname(posixpath.dirname(words[0]))
    folders = {
        *("/", process.files.cwd),
        *(f"{each}/{SITE_PACKAGES}" for each in prefixes if each),
        *(posixpath.dirname(each) for each in words[1:] if each.endswith(".py")),
        *variables.get("PYTHONPATH", "").split(":", _MAX_SEARCHED_FOLDERS),
    }
    for folder in filter(None, folders):
        with contextlib.suppress(FileError):
            for name, _ in process.files.list_folder(folder):
                yield name
    with contextlib.suppress(FileError):
        yield from (f"tmp/{name}" for name, _ in process.files.list_folder("/tmp"))  # noqa: S108 - its own


def report_to_user(process: SandboxProcess, line: str) -> None:
    """Print a line about a process on standard error. Hold the sandbox's lock.

    It goes to the outermost process, because programs capture and compare the output of their children.
    """
    sandbox = process.sandbox
    while parent := sandbox.find(process.parent_pid):
        process = parent
    if process is not sandbox.root:
        process.report(line)
        return
    with (
        contextlib.suppress(OSError, EndOfProcess),
        state_of(sandbox.root_fiber).standard_stream(2) as stderr,
    ):
        stderr.write(sandbox.root_fiber, f"{line}\n".encode())


class _ChildProgram(PythonProgram):
    is_subprocess = True
    __slots__ = ("_name", "_original", "_root", "problem")

    def __init__(self, root: PythonProgram, name: str, runner: Runner, problem: str) -> None:
        super().__init__(root.bytecode, runner, root.cid, root.size, {})
        self._root, self._name, self.problem = root, name, problem
        self._original = root.state.program if isinstance(root, ResumedProgram) else root
        self.reuse_files_of(self._original)
        if runner is root.runner:
            self._loaded, self._preloaded = self._original._loaded, self._original._preloaded  # noqa: SLF001 - the same class
        self.gathers = self.can_talk = False

    def budget(self, memory: int) -> MemoryBudget:
        # A root's tables may grow to a sixteenth of the limit without a charge. A child's only get slots for
        # the functions of native modules, each of which adds twice this divisor to `instance_bytes`.
        budget, tables = super().budget(memory), self.runner.parts.tables
        needed = max((each.minimum for each in tables), default=0) + self.instance_bytes // 16
        cap = min(budget.table_elements, needed)
        size = TABLE_ELEMENT_BYTES * sum(min(each.maximum_elements, cap) for each in tables)
        return MemoryBudget(
            budget.memory_bytes, cap, budget.memory_at_first, size, budget.instances, budget.allowance
        )

    def initial_memory_charge(self, memory: int) -> tuple[int, int]:
        budget, linear = self.budget(memory), super().initial_memory_charge(memory)[1]
        static_data = max(0, self.runner.parts.image.size - self._root.runner.parts.image.size)
        total = linear + static_data + budget.tables_at_most + budget.instances
        return total + prepaid_bytes(self.instance_bytes, self.engine.pulley_stack_bytes), linear

    def traceback_name(self, _fiber: Caller) -> str:
        return self._name

    def module_code(self, asker: Waker, path: str) -> bytes | None:
        return self._root.module_code(asker, path)

    def _has_inputs(self, fiber: Guest, inputs: ImportInputs) -> bool:
        assert fiber.posix is not None
        root = fiber.posix.sandbox.root.fiber
        granted = () if root is None or root.wasi is None else root.wasi.directories
        variables = variables_of(fiber.posix.env)
        if not inputs.match(variables, [each.guest for each in granted]):
            return False
        entries = list(islice(_visible_entries(fiber.posix, variables), _MAX_COMPARED_ENTRIES))
        return len(entries) < _MAX_COMPARED_ENTRIES and not inputs.would_find(entries)

    def begin_instance(self, fiber: Guest, store: Store) -> None:
        assert fiber.posix is not None
        fiber.application = RUN_AS_COMMAND
        super().begin_instance(fiber, store)
        share_files(fiber, fiber.posix.files)

    def _variables_at_start(self, fiber: Guest) -> list[tuple[str, str]]:
        """Return only the seeds of its hash. The child asks for its environment later."""
        assert fiber.posix is not None
        root, prefix = fiber.posix.sandbox.root_fiber.wasi, f"{SEED_VARIABLE}=".encode()
        own = variables_of([each for each in fiber.posix.env if each.startswith(prefix)])
        inherited = dict(() if root is None else root.environment).get(WORK_SEED_VARIABLE)
        return [*own.items(), (WORK_SEED_VARIABLE, inherited or fiber.posix.sandbox.hash_seed)]

    def _snapshot_after_load(self, fiber: Guest, name: str) -> None:
        # The image must belong to the original: one per sandbox would be memory that nothing pays for.
        original = self._original
        if self.runner is not original.runner:
            return
        if (loaded := original._loaded) is not None and loaded.name == name:  # noqa: SLF001 - as above
            self._loaded = loaded
        else:
            original._snapshot_after_load(fiber, name)  # noqa: SLF001 - as above

    def wait_for_request(self, _fiber: Guest, _store: Store) -> None:
        raise trap("a subprocess cannot wait for snippets")
