"""An account's saved session is parsed and compiled in the compiler process, as untrusted input."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware.sandbox.snapshots import session_files, session_store
from wetware.wasm.compiling.processes import UNTRUSTED_PROGRAM_LIMITS, CompilerProcessPool
from wetware.wasm.python.session_format import InvalidSessionError

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


@pytest.mark.slow
async def test_saved_session_of_an_account_is_parsed_under_the_limits_for_untrusted_code(node, monkeypatch):
    async def recording(self, source, output, allowance, **options):
        memory_limits.append(allowance.memory_bytes)
        return await compile_(self, source, output, allowance, **options)

    async def owned(*_):
        return True

    async with node.interpreter() as python:
        await python.run("x = 7; open('kept', 'w').close()")
        saved = await python.save()
    await node.sessions.keep(saved)
    sessions = node.sessions.for_account("ada", None)
    memory_limits, compile_ = [], CompilerProcessPool.compile
    monkeypatch.setattr(CompilerProcessPool, "compile", recording)
    monkeypatch.setattr(type(sessions._copies()), "is_owned_by", owned)
    monkeypatch.setattr(session_store, "MAX_INLINE_DESCRIPTION_BYTES", 0)
    monkeypatch.setattr(node._parts[3].compiler, "cache", None)
    opened = await sessions.open(saved.cid)
    assert memory_limits == [UNTRUSTED_PROGRAM_LIMITS.memory_bytes] * 2  # its description and its interpreter
    async with node.interpreter(start=opened) as python:
        assert (await python.run("x, open('kept').read()")).value == (7, "")
    monkeypatch.setattr(session_files, "_MAX_FILES", 3)
    with pytest.raises(InvalidSessionError, match="too many files"):
        await sessions.open(saved.cid)
