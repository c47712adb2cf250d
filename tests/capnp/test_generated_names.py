"""Generated modules import and resolve the right types for any schema names and folder layout."""

import importlib.util
import sys
from itertools import count

import pytest
from lab import pair

from wetware.capnp.errors import SchemaError
from wetware.capnp.generate.__main__ import main
from wetware.capnp.wire.framing import frame

IDS = count(0xF1A2B3C4D5E60000)


@pytest.fixture
def schemas(tmp_path, monkeypatch):
    """Provide a helper that writes schema files, generates their modules, and imports one by name."""
    known = set(sys.modules)
    monkeypatch.syspath_prepend(str(tmp_path))

    class Schemas:
        root = tmp_path

        @staticmethod
        def write(name, text):
            path = tmp_path / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(f"@{next(IDS):#x};\n{text}")
            return path

        @classmethod
        def generate(cls, files, *options):
            paths = [str(cls.write(name, text)) for name, text in files.items()]
            assert main(["-I", str(tmp_path), *options, *paths]) == 0
            importlib.invalidate_caches()

        @classmethod
        def module(cls, text, name="one"):
            cls.generate({f"{name}.capnp": text})
            return importlib.import_module(f"{name}_capnp")

    yield Schemas
    for name in set(sys.modules) - known:
        if (
            getattr(sys.modules[name], "__file__", None) is None
            or str(tmp_path) in sys.modules[name].__file__
        ):
            del sys.modules[name]


def again(struct):
    """Serialize a builder, and return it as a reader."""
    return type(struct).__bases__[0].read(frame(struct))


def test_types_named_none_or_true_get_a_trailing_underscore(schemas):
    m = schemas.module(
        "struct Value { union { none @0 :None; some @1 :Text; } struct None { a @0 :Int8; } struct True {} }"
        "struct None { x @0 :Int8; }"
    )
    assert again(m.Value.new(none={"a": 3})).none.a == 3
    assert m.None_.new(x=5).x == 5
    assert m.Value.None_ is m.Value_None
    assert m.Value.True_ is m.Value_True


def test_constant_does_not_shadow_a_struct_of_the_same_name(schemas):
    m = schemas.module(
        'struct URL { host @0 :Text; } const url :Text = "http://example.org"; struct Page { link @0 :URL; }'
        "struct Box { const size :Int8 = 3; struct SIZE { a @0 :Int8; } one @0 :SIZE; }"
    )
    assert again(m.Page.new(link={"host": "h"})).link.host == "h"
    assert m.URL_ == "http://example.org"
    assert again(m.Box.new(one={"a": 4})).one.a == 4
    assert m.Box_SIZE_ == 3


def test_types_nested_in_a_bound_generic_struct_can_be_used_as_field_types(schemas):
    m = schemas.module(
        "struct Map(K) { all @0 :List(Entry); struct Entry { k @0 :K; }"
        " enum Kind { a @0; b @1; } kind @1 :Kind; }"
        "struct Use { m @0 :Map(Text); e @1 :Map(Text).Entry; kinds @2 :List(Map(Text).Kind); }"
    )
    use = again(m.Use.new(m={"all": [{"k": "x"}], "kind": m.Map.Kind.B}, e={"k": "y"}, kinds=[m.Map.Kind.B]))
    assert (use.m.all[0].k, use.m.kind, use.e.k, list(use.kinds)) == ("x", 1, "y", [1])
    assert type(use.m).Entry is type(use.e)


def test_generic_interfaces_can_extend_nested_interfaces(schemas):
    m = schemas.module(
        "interface Node(T) { leaves @0 () -> (all :List(Leaf(T))); value @1 () -> (value :T); }"
        "interface Leaf(T) extends(Node(T)) { last @0 () -> (); }"
        "struct Use { node @0 :Node(Text); leaf @1 :Leaf(Text); }"
        "interface Outer { go @0 (); interface Inner extends(Outer) { more @0 (); } }"
    )
    use = again(m.Use.new())
    assert isinstance(use.leaf, type(use.node))
    assert issubclass(m.Outer.Inner, m.Outer)
    assert len(m.Outer.Inner.METHODS) == 2


def test_nested_types_do_not_shadow_class_attributes(schemas):
    m = schemas.module(
        "struct K { address :group { x @0 :Int8; } struct Address { y @0 :Int8; } a @1 :Address;"
        " fields @2 :Int8;"
        "struct Fields { f @0 :Int8; } hers @3 :Fields; struct Builder { b @0 :Int8; } his @4 :Builder;"
        "hasHers @5 :Bool; initHers @6 :Text; exec @7 :Text; mro @8 :Int8; type @9 :Text; int @10 :Int8; }"
        "interface I { struct Server { s @0 :Int8; } give @0 (one :Server) -> (one :Server);"
        " bool @1 (int :Int32) -> ();"
        " struct METHODS { s @0 :Int8; } }"
    )
    k = again(
        m.K.new(
            address={"x": 1},
            a={"y": 2},
            hers={"f": 3},
            his={"b": 4},
            has_hers=True,
            init_hers="i",
            exec="e",
            type="t",
        )
    )
    assert (k.address.x, k.a.y, k.hers.f, k.his.b, k.has_hers, k.init_hers) == (1, 2, 3, 4, True, "i")
    assert (k.exec, k.type) == ("e", "t")
    assert m.K.Fields is type(k.hers)
    assert m.K.Builder is type(m.K.new())
    assert m.K.Builder_ is type(k.his)
    assert m.I.Server is m.I_Server
    assert m.I.Server_.new(s=3).s == 3
    assert len(m.I.METHODS) == 2


async def test_methods_and_fields_with_reserved_names_can_be_used(schemas):
    m = schemas.module(
        "interface File { read @0 (n :Int64, message :Text) -> (n :Int64, message :Text); new @1 () -> ();"
        " which @2 () -> (); from @3 () -> (); message @4 () -> (); }"
        "struct Mail { message @0 :Text; released @1 :Int8 = 7; union { context @2 :Text; x @3 :Text; } }"
    )

    class Done(m.File.Server):
        async def new(self, *, context): ...
        async def which(self, *, context): ...
        async def from_(self, *, context): ...
        async def message(self, *, context): ...

    class Now(Done):
        async def read(self, *, n, message, context):
            return {"n": n, "message": message}

    file = pair(Now())[0].bootstrap(m.File)
    read = await file.read(n=3, message="x")
    assert (read.n, read.message) == (3, "x")
    await file.new()
    await file.which()
    await file.from_()
    mail = m.Mail.new(message="old", released=3)
    assert (mail.message, mail.released) == ("old", 3)
    assert m.Mail.new().released == 7


def test_field_with_a_reserved_name_has_accessors_with_a_trailing_underscore(schemas):
    m = schemas.module(
        "struct Mail { message @0 :List(Text); } struct Envelope { message @0 :Mail; union { read @1 :Mail;"
        " new @2 :List(Text); context :group { a @3 :Text; } } }"
        " struct Event { union { message @0 :Text; tick @1 :Void; } }"
    )
    mail = m.Mail.new()
    mail.init_message(1)[0] = "a"
    envelope = m.Envelope.new()
    envelope.init_message().message = ["b"]
    assert (list(mail.message), list(again(envelope).message.message)) == (["a"], ["b"])
    assert again(envelope).has_message
    envelope.init_read_().message = ["c"]
    assert (envelope.which, list(envelope.read_.message)) == ("read_", ["c"])
    assert m.Event.new(message_="d").which == "message_"


MANY = {
    "app.capnp": 'using O = import "/lib/one.capnp"; using A = import "a/types.capnp";'
    'using B = import "b/types.capnp";'
    "struct App { o @0 :O.One; a @1 :A.A; b @2 :B.B; }",
    "lib/one.capnp": 'using T = import "two.capnp"; using Up = import "../up.capnp";'
    "struct One { t @0 :T.Two; u @1 :Up.Up; }",
    "lib/two.capnp": "struct Two { x @0 :Int8; }",
    "up.capnp": "struct Up { x @0 :Int8; }",
    "a/types.capnp": "struct A { x @0 :Int8; }",
    "b/types.capnp": "struct B { x @0 :Text; }",
}


def use(app):
    made = app.App.new(o={"t": {"x": 1}, "u": {"x": 2}}, a={"x": 3}, b={"x": "4"})
    read = again(made)
    assert (read.o.t.x, read.o.u.x, read.a.x, read.b.x) == (1, 2, 3, "4")


def test_modules_import_from_folders_without_init_files(schemas):
    schemas.generate(MANY)
    use(importlib.import_module("app_capnp"))


def test_module_loads_from_its_file_path(schemas, monkeypatch):
    schemas.generate(MANY)
    monkeypatch.setattr(sys, "path", [path for path in sys.path if path != str(schemas.root)])
    spec = importlib.util.spec_from_file_location("any_name", schemas.root / "app_capnp.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    use(module)


def test_generated_modules_can_be_imported_if_some_init_files_are_added_after_generation(schemas):
    for folder in ("lib", "a"):
        (schemas.root / "in" / "deep" / folder).mkdir(parents=True)
        (schemas.root / "in" / "deep" / folder / "__init__.py").touch()
    schemas.generate(
        {f"in/deep/{name}": text for name, text in MANY.items()}, "-I", str(schemas.root / "in/deep")
    )
    for folder in ("in", "in/deep", "in/deep/b"):
        (schemas.root / folder / "__init__.py").touch()
    use(importlib.import_module("in.deep.app_capnp"))


def test_generated_module_can_be_imported_when_only_its_own_folder_is_on_the_path(schemas, monkeypatch):
    (schemas.root / "lib").mkdir()
    (schemas.root / "lib" / "__init__.py").touch()
    schemas.generate(MANY)
    monkeypatch.syspath_prepend(str(schemas.root / "lib"))
    monkeypatch.setattr(sys, "path", [path for path in sys.path if path != str(schemas.root)])
    one = importlib.import_module("one_capnp")
    assert one.One.new(t={"x": 1}, u={"x": 2}).u.x == 2


def test_modules_import_from_a_flat_output_folder(schemas, monkeypatch):
    schemas.generate(MANY, "-o", str(schemas.root / "made" / "here"))
    monkeypatch.syspath_prepend(str(schemas.root / "made" / "here"))
    use(importlib.import_module("app_capnp"))
    flat = {name: text for name, text in MANY.items() if name not in ("a/types.capnp", "app.capnp")}
    schemas.generate(flat, "-o", str(schemas.root / "flat"))
    assert sorted(path.name for path in (schemas.root / "flat").glob("*.py")) == [
        "one_capnp.py",
        "two_capnp.py",
        "types_capnp.py",
        "up_capnp.py",
    ]
    assert importlib.import_module("flat.one_capnp").One.new(u={"x": 2}).u.x == 2


def test_missing_generated_dependency_is_named_in_the_error(schemas):
    schemas.write("two.capnp", "struct Two {}")
    schemas.generate({"one.capnp": 'struct One { t @0 :import "two.capnp".Two; }'})
    pytest.importorskip("capnp.lib")  # pycapnp installs an import hook for schema files
    with pytest.raises(SchemaError, match=r"imports two.capnp, but its module two_capnp was not found"):
        importlib.import_module("one_capnp")


def test_paths_that_are_not_python_identifiers_are_mapped_to_valid_names(schemas):
    schemas.generate(
        {
            "3d.capnp": 'struct A { b @0 :import "my-types/c++.capnp".B; }',
            "my-types/c++.capnp": "struct B { x @0 :Int8; }",
        }
    )
    assert importlib.import_module("_3d_capnp").A.new(b={"x": 3}).b.x == 3


def test_standard_json_schema_can_be_imported(schemas):
    m = schemas.module(
        'using Json = import "/capnp/compat/json.capnp";'
        'struct E { id @0 :Text $Json.name("user_id"); v @1 :Json.Value; }'
    )
    assert (
        again(m.E.new(v={"object": [{"name": "a", "value": {"number": 1.5}}]})).v.object[0].value.number
        == 1.5
    )


def test_unwritable_output_folder_is_reported(schemas, capsys):
    path = schemas.write("one.capnp", "struct One {}")
    (schemas.root / "file").touch()
    assert main(["-o", str(schemas.root / "file"), str(path)]) == 1
    assert "cannot write" in capsys.readouterr().err
