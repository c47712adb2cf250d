"""Structs as Python values: text, dictionaries, JSON, equality, copies, pickles."""

import copy
import json
import math
import pickle
import subprocess
from pathlib import Path

import everything_capnp as e
import pytest
from common_capnp import Color
from lab import Lab
from wire_values import Nodes, Values

from wetware.capnp.errors import DecodeError, EncodeError
from wetware.capnp.generate.compiler import find_compiler, standard_imports
from wetware.capnp.json_values import from_json, to_json
from wetware.capnp.values import from_dict, to_dict
from wetware.capnp.wire.framing import frame
from wetware.errors import LocalError

HERE = Path(__file__).parent
ADA = {
    "id": 5,
    "name": "Ada",
    "phones": [{"number": "1", "type": "homeOffice"}, {"number": "2"}],
    "employment": {"self_employed": {"since": 1840, "trade": "mathematics"}},
}


def ada():
    return from_dict(e.Person, ADA)


def received(struct):
    return type(struct).__bases__[0].read(bytes(frame(struct)))


def test_str_shows_message_contents_and_repr_is_bounded():
    expected = (
        '(id = 5, name = "Ada", email = "", phones = [(number = "1", type = homeOffice), (number = "2", '
        'type = mobile)], employment = (selfEmployed = (since = 1840, trade = "mathematics")))'
    )
    assert str(ada()) == str(received(ada())) == expected
    assert str(ada().phones) == expected[expected.index("[") : expected.index("]") + 1]
    assert repr(ada()).startswith("<Person_Builder (id = 5")
    assert len(repr(e.Person.new(name="x" * 1000))) < 300
    assert len(str(e.Lists.new(int32s=range(100_000)))) < 20_000
    assert str(e.Shape.new(nothing=True)) == '(name = "", nothing = void)'
    assert str(e.Shape.new(inner={})) == '(name = "", inner = (name = "", circle = 0.0))'
    assert '0x"01 02"' in str(e.Pointers.new(data=b"\1\2"))


def test_anypointer_field_is_printed_as_its_kind_and_compared_by_its_content():
    one, other = (e.Shape.new(name=name, any=e.Person.new(id=3)) for name in ("", None))
    assert str(one) == '(name = "", any = <struct>)'
    assert one == other
    assert one != e.Shape.new(any=e.Person.new(id=4))


def test_printing_a_builder_does_not_modify_it():
    shape = e.Shape.new(inner=None, name="x")
    size = len(frame(shape))
    assert "x" in str(shape)
    assert shape == received(shape)
    assert len(frame(shape)) == size


@pytest.mark.search
def test_corrupt_message_can_be_printed():
    data = bytearray(frame(ada()))
    data[24] ^= 0xFF  # the pointer to the name
    data[40] ^= 0xF0
    assert str(e.Person.read(bytes(data))).startswith("(id = ")


def test_to_dict_and_from_dict_round_trip():
    read = received(ada())
    fields = to_dict(read)
    assert fields == {
        "id": 5,
        "name": "Ada",
        "email": "",
        "phones": [{"number": "1", "type": "homeOffice"}, {"number": "2", "type": "mobile"}],
        "employment": {"self_employed": {"since": 1840, "trade": "mathematics"}},
    }
    assert read.to_dict() == fields
    assert from_dict(e.Person, fields) == read
    assert (
        e.Person.from_dict({"employment": {"selfEmployed": {"since": "7"}}}).employment.self_employed.since
        == 7
    )
    assert to_dict(e.Person.new())["employment"] == {"unemployed": None}


def test_from_dict_error_names_the_invalid_field():
    with pytest.raises(EncodeError, match="Person has no field nmae; it has id, name"):
        from_dict(e.Person, {"nmae": "x"})
    for wrong in (
        {"id": "x"},
        {"id": {}},
        {"name": 5},
        {"phones": 3},
        {"phones": [{"type": "moblie"}]},
        {"id": -1},
    ):
        with pytest.raises(EncodeError):
            from_dict(e.Person, wrong)


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        (e.Person, '{"phones": {"number": "1"}}'),  # one struct in place of a list
        (e.Person, '{"employment": [{"employer": "x"}]}'),  # a list in place of a group
        (e.Pointers, '{"point": [{"x": 1}]}'),  # a list in place of a struct
        (e.Pointers, '{"text": {"x": 1}}'),
        (e.Pointers, '{"text": ["x"]}'),
        (e.Lists, '{"texts": "urgent"}'),  # a string is not a list of its characters
        (e.Lists, '{"texts": ["a", ["b"]]}'),
        (e.Lists, '{"matrix": [1, 2]}'),
        (e.Lists, '{"people": ["Ada"]}'),
        (e.Lists, '{"names": ["ab"]}'),
        (e.Lists, '{"bools": ["false"]}'),
        (e.Scalars, '{"bool": "false"}'),
        (e.Scalars, '{"bool": 1}'),
        (e.Scalars, '{"int32": true}'),
        (e.Scalars, '{"int32": [1]}'),
        (e.Scalars, '{"color": {"red": 1}}'),
        (e.Shape, '{"square": {"x": 1}}'),
        (e.Shape, '{"polygon": {"x": 1}}'),
        (e.Shape, '{"at": [1]}'),
    ],
)
def test_json_that_does_not_fit_the_schema_is_refused(kind, text):
    with pytest.raises(EncodeError, match="does not fit"):
        from_json(kind, text)


def test_string_or_dict_is_rejected_for_a_list_field():
    for value in ("urgent", {"urgent": 1}):
        with pytest.raises(EncodeError, match="does not fit"):
            e.Lists.new(texts=value)


def test_enums_are_set_by_name():
    assert from_dict(e.Scalars, {"color": "green"}).color is Color.GREEN
    assert from_dict(e.Scalars, {"color": "GREEN"}).color is Color.GREEN
    assert from_dict(e.Shape, {"color": "blue"}).color is Color.BLUE
    assert list(from_dict(e.Lists, {"colors": ["green", 0]}).colors) == [Color.GREEN, Color.RED]
    for wrong in ({"color": "grean"}, {"colors": ["grean"]}):
        with pytest.raises(EncodeError, match="grean"):
            from_dict(e.Lists if "colors" in wrong else e.Scalars, wrong)


@pytest.mark.slow
@pytest.mark.seeds(range(6), quick=2)
def test_json_conversion_agrees_with_the_capnp_tool(seed):
    """Converts random structs of the test schema in both directions."""
    loader = Nodes(HERE / "everything.capnp")
    values = Values(loader, seed)
    for name in ("Person", "Scalars", "Lists", "Pointers", "Deep"):
        made = from_dict(getattr(e, name), values.struct(loader.struct(name)))
        theirs = convert("binary:json", name, bytes(frame(made)))
        ours = json.loads(to_json(made))
        assert without_empty(ours) == without_empty(json.loads(theirs))
        assert from_json(getattr(e, name), theirs) == made or "NaN" in to_json(made)
        back = convert("json:binary", name, to_json(made).encode())
        assert to_json(getattr(e, name).read(back)) == to_json(made)


def convert(how, name, data):
    command = [find_compiler(), "convert", how, "--no-standard-import", f"-I{standard_imports()}"]
    done = subprocess.run(
        [*command, HERE / "everything.capnp", name], input=data, capture_output=True, check=False
    )
    assert not done.returncode, done.stderr
    return done.stdout


def without_empty(value):
    """Normalize like the reference codec, which omits null texts and lists and includes Void fields."""
    if isinstance(value, dict):
        inner = {key: without_empty(one) for key, one in value.items()}
        return {key: one for key, one in inner.items() if one not in ("", [], {}, None)}
    return [without_empty(inner) for inner in value] if isinstance(value, list) else value


def test_json_encodes_64_bit_integers_and_nonfinite_floats_as_strings():
    made = e.Scalars.new(int64=-(1 << 60), uint64=1 << 63, float64=math.inf, float32=math.nan)
    fields = json.loads(to_json(made))
    assert (fields["int64"], fields["uint64"]) == (str(-(1 << 60)), str(1 << 63))
    assert (fields["float64"], fields["float32"]) == ("Infinity", "NaN")
    again = from_json(e.Scalars, to_json(made))
    assert (again.int64, again.uint64, again.float64) == (-(1 << 60), 1 << 63, math.inf)
    assert math.isnan(again.float32)
    assert from_json(e.Scalars, '{"int32": 3.0, "int64": 4}').int32 == 3


@pytest.mark.parametrize("text", ["", "{", "[1]", "3", '"x"', b"\xff\xfe\x00"])
def test_from_json_rejects_non_objects_and_accepts_a_bom(text):
    with pytest.raises(DecodeError, match=r"JSON"):
        from_json(e.Person, text)
    assert from_json(e.Person, '\ufeff{"id": 1}').id == 1


def test_structs_with_equal_content_are_equal_and_hash_alike():
    one, other = ada(), received(ada())
    assert one == other
    assert hash(one) == hash(other)
    assert one.phones == other.phones
    assert one.employment == other.employment
    assert len({one, other}) == 1
    one.phones[1].number = "3"
    assert one != other
    assert one.employment == other.employment
    one.employment.employer = "x"
    assert one.employment != other.employment
    assert e.Person.new(id=1) != e.Scalars.new()
    assert e.Person.new() != None  # noqa: E711 - what is compared
    lab, second = Lab(), Lab()
    assert e.Shape.new(name="a", lab=None) == e.Shape.new(name="a", lab=None)
    del lab, second


@pytest.mark.parametrize("size", [10, 10_000, 3_000_000])
def test_pickle_and_copy_preserve_value_and_type(size):
    built = e.Person.new(name="x" * size, phones=[{"number": "1"}], employment={"school": "y"})
    for one in (built, received(built), received(built).phones[0], built.phones[0], built.employment):
        for made in (pickle.loads(pickle.dumps(one)), copy.copy(one), copy.deepcopy(one)):
            assert made == one
            assert type(made) is type(one)
    other = copy.copy(built)
    other.name = "z"
    other.phones = [{}, {}]
    assert (len(built.name), len(built.phones)) == (size, 1)
    back = pickle.loads(pickle.dumps(built))
    back.email = "e" * 100
    assert back.email[0] == "e"


async def test_capabilities_can_be_copied_but_not_pickled_or_json_encoded():
    from lab_capnp import Echo_ChildResults

    made = Echo_ChildResults.new(child=Lab())
    assert copy.copy(made).child == made.child
    assert made == copy.copy(made)
    assert made != Echo_ChildResults.new(child=Lab())
    assert to_dict(made) == {"child": made.child}
    with pytest.raises(LocalError, match="cannot be pickled"):
        pickle.dumps(made)
    with pytest.raises(EncodeError, match="cannot be represented as JSON"):
        to_json(made)
