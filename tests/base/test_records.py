"""Records behave as the standard library's dataclasses."""

from __future__ import annotations

import copy
import dataclasses
import inspect
import pickle
from typing import ClassVar

import pytest

from wetware.base.records import field, record


class Base:
    __slots__ = ()


@record(frozen=True, slots=True)
class Point(Base):
    kind: ClassVar[str] = "point"
    x: int
    y: int = 5


@record(frozen=True, slots=True)
class Place(Point):
    name: str = "here"


@record(slots=True)
class Open:
    names: list[str] = field(default_factory=list)
    size: int = 0

    def __post_init__(self):
        self.size += 1


@record(frozen=True, slots=True, kw_only=True)
class Named:
    first: int
    second: int = 2


@record(frozen=True, slots=True)
class Nothing:
    pass


@dataclasses.dataclass(frozen=True, slots=True)
class Derived(Point):
    z: int = 9


@dataclasses.dataclass(frozen=True, slots=True)
class Standard(Base):
    x: int
    y: int = 5


def test_construction_equality_hash_and_repr_match_dataclasses():
    assert Point(1) == Point(1, 5) == Point(y=5, x=1) != Point(1, 6)
    assert Point(1) != Standard(1)
    assert repr(Point(1)) == "Point(x=1, y=5)"
    assert hash(Point(1)) == hash(Standard(1))
    assert Place(1).name == "here"
    assert Place(1, 5, "there") == Place(1, name="there")
    assert Place(1) != Point(1)
    assert Nothing() == Nothing()
    assert Point.kind == "point"
    with pytest.raises(TypeError, match="x"):
        Point()
    with pytest.raises(TypeError, match="positional"):
        Named(1)
    assert Named(first=1).second == 2


def test_frozen_record_rejects_assignment_and_deletion():
    for change in (lambda: setattr(Point(1), "x", 2), lambda: delattr(Point(1), "x")):
        with pytest.raises(dataclasses.FrozenInstanceError):
            change()
    assert not hasattr(Point(1), "__dict__")


def test_mutable_record_accepts_assignment_and_is_unhashable():
    one, other = Open(), Open()
    one.names.append("a")
    assert (one.names, other.names, one.size) == (["a"], [], 1)
    one.size = 7
    assert one.size == 7
    with pytest.raises(TypeError, match="unhashable"):
        hash(one)


def test_dataclasses_functions_accept_records():
    assert dataclasses.is_dataclass(Point)
    assert [f.name for f in dataclasses.fields(Place(1))] == ["x", "y", "name"]
    assert dataclasses.replace(Place(1), y=2) == Place(1, 2)
    assert dataclasses.asdict(Named(first=1)) == {"first": 1, "second": 2}
    assert Derived(1, 2) == Derived(1, 2, 9)
    assert str(inspect.signature(Standard)).replace("'", "").startswith("(x: int")
    assert list(inspect.signature(Point).parameters) == list(inspect.signature(Standard).parameters)
    match Point(1, 2):
        case Point(1, second):
            assert second == 2
        case _:
            pytest.fail("no match")


@pytest.mark.parametrize("value", [Point(1), Place(1, 2, "x"), Open(["a"], 3), Named(first=3), Nothing()])
def test_copy_deepcopy_and_pickle_preserve_the_value(value):
    assert copy.copy(value) == value
    assert copy.deepcopy(value) == value
    assert pickle.loads(pickle.dumps(value)) == value
