"""`from_dict` rejects every value of a wrong shape with `EncodeError`."""

import pytest

from wetware.capnp import EncodeError, from_dict, load

SCHEMA = """@0xc3d1a6f0b27e4958;
struct Parcel {
  size :group { width @0 :UInt8; height @1 :UInt8; }
  union { waiting @2 :Void; shipped :group { carrier @3 :Text; } }
  inner @4 :Parcel;
  parts @5 :List(Parcel);
}
"""


@pytest.fixture(scope="module")
def parcel(tmp_path_factory):
    path = tmp_path_factory.mktemp("shapes") / "parcel.capnp"
    path.write_text(SCHEMA)
    return load(path).Parcel


@pytest.mark.parametrize("value", [3, 1.5, True, "text", b"bytes", [1, 2]])
@pytest.mark.parametrize("field", ["size", "shipped", "inner", "parts"])
def test_value_of_a_wrong_shape_is_an_encode_error(parcel, field, value):
    with pytest.raises(EncodeError):
        from_dict(parcel, {field: value})


def test_from_dict_fills_a_group_from_a_mapping_and_uses_defaults_if_the_value_is_none(parcel):
    assert from_dict(parcel, {"size": {"width": 2}, "waiting": None}).size.width == 2
    assert from_dict(parcel, {"size": None}).size.width == 0
