"""Schemas loaded at run time."""

import pickle

import pytest
from lab import pair

from wetware.capnp.errors import CompilerError
from wetware.capnp.loading import load
from wetware.capnp.wire.framing import frame

BOOK = """@0xe1a2b3c4d5e60001;
using Parts = import "parts.capnp";
using Json = import "/capnp/compat/json.capnp";
struct Book { title @0 :Text; parts @1 :List(Parts.Part); more @2 :Json.Value; }
interface Shelf { put @0 (book :Book) -> (place :UInt32); }
"""
PARTS = """@0xe1a2b3c4d5e60002;
using Books = import "book.capnp";
struct Part { name @0 :Text; of @1 :Books.Book; }
"""


@pytest.fixture
def book(tmp_path):
    (tmp_path / "book.capnp").write_text(BOOK)
    (tmp_path / "parts.capnp").write_text(PARTS)
    return tmp_path / "book.capnp"


async def test_loaded_classes_support_messages_pickling_and_rpc(book):
    m = load(book)
    made = m.Book.new(title="x", parts=[{"name": "y", "of": {"title": "z"}}], more={"number": 1.5})
    assert m.Book.read(frame(made)).parts[0].of.title == "z"
    assert pickle.loads(pickle.dumps(made)) == made

    class Shelf(m.Shelf.Server):
        async def put(self, *, book, context):
            return {"place": len(book.parts)}

    assert (await pair(Shelf())[0].bootstrap(m.Shelf).put(book=made)).place == 1


def test_loading_a_schema_again_returns_the_same_module_unless_a_file_has_changed(book):
    first = load(str(book))
    assert load(book) is first
    book.write_text(BOOK.replace("title @0", "name @0"))
    second = load(book)
    assert second.Book.new(name="x").name == "x"
    assert second is not first
    (book.parent / "parts.capnp").write_text(PARTS.replace("name @0", "called @0"))
    assert load(book).Book.new(parts=[{"called": "y"}]).parts[0].called == "y"


def test_missing_or_invalid_schema_raises_compiler_error(book, tmp_path):
    with pytest.raises(CompilerError, match="schema file not found"):
        load(tmp_path / "missing.capnp")
    book.write_text(BOOK + "struct")
    with pytest.raises(CompilerError, match=r"book.capnp:6"):
        load(book)
