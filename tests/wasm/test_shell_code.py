"""The list of the shell's programs for workers is cached, until the installation or the engine changes."""

import pickle
from types import SimpleNamespace

import pytest

from wetware.errors import LocalError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.compiled_cache import CompiledCache, entry_key
from wetware.wasm.isolation import shell_code


class FakeShell:
    """A shell package with one program, and the compiler and the loader of a node."""

    def __init__(self, folder):
        self.program, self.code = folder / "bash.wasm", folder / "bash.cwasm"
        self.program.write_bytes(b"program")
        self.code.write_bytes(b"code")
        self.cache, self.engine = CompiledCache(folder / "cache"), "engine"
        self.recipe = SimpleNamespace(cid=Cid.of(b"program").binary)
        self.packaged_code = {Cid.of(b"program"): self.code}
        self.loads, self.is_broken = 0, False

    def cache_key(self, cid):
        return entry_key(cid.digest, engine=self.engine, configuration="", target="")

    async def for_worker(self, _path):
        self.loads += 1
        if self.is_broken:
            raise LocalError("it is broken")
        return self.recipe, self.code.open("rb")

    async def programs(self):
        found = []
        for pickled, file in (await shell_code.shell_programs(self, lambda: self)).items():
            with file:
                found.append((*pickle.loads(pickled), file.read()))
        return found


@pytest.fixture
def shell(tmp_path, monkeypatch):
    fake = FakeShell(tmp_path)
    monkeypatch.setattr(shell_code, "shell_commands", lambda: {"bash": fake.program, "sh": fake.program})
    return fake


@pytest.mark.parametrize("changed", ["program", "code", "engine"])
async def test_programs_are_loaded_again_only_after_a_change(shell, changed):
    assert await shell.programs() == await shell.programs() == [("bash.wasm", shell.recipe, b"code")]
    assert shell.loads == 1
    if changed == "engine":
        shell.engine = "another engine"
    else:
        getattr(shell, changed).write_bytes(b"another version")
    assert await shell.programs() == await shell.programs()
    assert shell.loads == 2


async def test_neither_a_failure_nor_code_that_was_compiled_here_is_listed(shell):
    shell.is_broken = True
    assert await shell.programs() == []
    shell.is_broken, shell.packaged_code = False, {}
    assert await shell.programs() == await shell.programs() != []
    assert (shell.loads, shell.cache.total_bytes) == (3, 0)
