"""Saved sessions of earlier versions can be found and described, and their host imports still exist.

`session_v1` holds a session written by the first version. Its interpreter and memory pages are too large to
commit, so only their sizes are recorded. A saved interpreter calls its host through the `guest.wit` of its
version.
"""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest

from wetware.sandbox.snapshots.session_index import SessionIndex
from wetware.services.blobs.store import BlobInfo, BlobStore
from wetware.wasm.limits import Limits
from wetware.wasm.python.session_format import PROTOCOL_VERSION, decode, encode
from wetware.wasm.wasi2.interfaces import INTERFACES
from wetware.work.core.records import AttemptHistory

WRITTEN = sorted(Path(__file__).parent.glob("session_v*"))
TODAY = Path(__file__).parents[2] / "src/wetware/guest/runner/guest.wit"
FUNCTION = re.compile(r"^\s*(?:export )?([a-z-]+): (func\(.*);$", re.MULTILINE)


@pytest.fixture(params=WRITTEN, ids=lambda path: path.name)
def written(request):
    return request.param


def test_session_saved_by_an_earlier_version_is_decoded_with_its_memory_limits_and_files(written):
    expected = json.loads((written / "expected.json").read_text())
    sizes = expected["sizes"]
    content, files = ((written / name).read_bytes() for name in ("session.json", "files"))
    found = decode(content, files, sizes["interpreter.image"], sizes)
    assert (found.memory, len(found.pages)) == (expected["memory"], expected["runs"])
    assert found.limits == Limits(cpu=expected["cpu"])
    shown = [[file.path, text_of(file.content)] for file in found.files]
    assert sorted(shown) == expected["files"]
    # Files are written only as packs, which the description does not list.
    assert decode(encode(found), b"", sizes["interpreter.image"], sizes) == replace(found, files=[])


def test_old_nodes_refuse_an_interpreter_that_imports_new_host_functions(written):
    before, today = (dict(FUNCTION.findall(path.read_text())) for path in (written / "guest.wit", TODAY))
    old_version = json.loads((written / "session.json").read_text())["speaks"]
    assert today.keys() <= before.keys() or old_version < PROTOCOL_VERSION
    assert AttemptHistory(uses_frames=True).needs == {5: (0, 6)}[PROTOCOL_VERSION]


def text_of(content):
    return content.decode() if isinstance(content, bytes) else content


def test_old_session_is_found_by_name(written, tmp_path, monkeypatch):
    expected = json.loads((written / "expected.json").read_text())
    store = BlobStore(tmp_path)
    kept = SessionIndex(store)
    (tmp_path / "sessions" / expected["file"]).write_bytes((written / "name.json").read_bytes())
    monkeypatch.setattr(store, "blob_info", lambda cid: BlobInfo(cid, 1, 1, True, True, "", 0.0))
    assert str(kept.find("ada").cid) == json.loads((written / "name.json").read_text())["cid"]


def test_host_functions_imported_by_an_old_interpreter_still_exist_with_the_same_types(written):
    before, today = (dict(FUNCTION.findall(path.read_text())) for path in (written / "guest.wit", TODAY))
    assert len(before) > 20
    for name, kind in before.items():
        assert name in INTERFACES["ww:guest/host"] or name in {"load", "run", "go-on"}
        assert today.get(name, kind) == kind
