"""The record by which libraries are linked to the interpreter of a saved session, which is untrusted."""

import pytest

from wetware.wasm.binary.cursor import name_bytes
from wetware.wasm.binary.index_spaces import section
from wetware.wasm.linking.link_record import LinkRecord
from wetware.wasm.linking.shared_library import UnlinkableError
from wetware.wasm.loading import added_modules
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.runtime.engine import wat_to_wasm

COMPONENT = wat_to_wasm(b"(component (core module $m) (core instance (instantiate $m)))")


def record(text):
    return b"".join(section(0, name_bytes("ww:links") + text.encode()))


def test_last_record_replaces_earlier_ones():
    latest = LinkRecord({"None": 8}, {"free": 1}, table=9, openable={"/a.so": {"PyInit_a": 8}})
    assert LinkRecord.read(COMPONENT + LinkRecord(table=3).encode() + latest.encode()) == latest


@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize(
    ("appended", "problem"),
    [
        (b"", "an earlier version of wetware"),
        (record("{"), "invalid record"),
        (record("[]"), "invalid record"),
        (record('{"other": 1}'), "invalid record"),
        (record('{"instances": {"interpreter": 5}}'), "invalid record"),
        (record('{"bases": {"support": 0}}'), "invalid record"),
        (record('{"table": "large"}'), "invalid record"),
    ],
)
def test_interpreter_with_a_missing_or_invalid_record_gets_no_further_library(tmp_path, appended, problem):
    (path := tmp_path / "interpreter.wasm").write_bytes(COMPONENT + appended)
    with pytest.raises(UnlinkableError, match=problem):
        added_modules._link_behind(OwnedFile(path), 1 << 20, {}, {}, added_modules.MAX_COMPONENT_BYTES)
