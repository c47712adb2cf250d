"""The table of limits, and what derives from it. Run this file to update `docs/reference/limits.md`."""

import copy
import dataclasses
import pickle
import re
from pathlib import Path

import pytest

from wetware import Limits
from wetware.base.limit_table import DEFAULTS, LIMITS, LimitSpec, resolve
from wetware.base.units import format_size
from wetware.errors import LocalError
from wetware.schema.core_capnp import Limits as Message
from wetware.spawn import wire_limits
from wetware.spawn.wire_limits import decode_limits, encode_limits
from wetware.wasm.python import session_format

PAGE = Path(__file__).parents[2] / "docs" / "reference/limits.md"


def page_with_current_table():
    rows = [("`Limits`", "option", "measures", "default", "when it is exceeded"), ["---"] * 5]
    for name, limit in LIMITS.items():
        value = limit.default or limit.implied
        default = "none" if value is None else format_size(value) if limit.unit == "size" else f"{value:,}"
        rows.append((f"`{name}`", f"`{limit.flag}`", limit.measures, default, limit.effect))
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    return re.sub(r"(?m)(^\|.*\n)+", table, PAGE.read_text(encoding="utf-8"), count=1)


def decoded(fields):
    return decode_limits(Message.new(**fields))


def test_reference_table_is_up_to_date():
    assert PAGE.read_text(encoding="utf-8") == page_with_current_table(), f"run `python {__file__}`"


def test_table_attributes_and_typed_keys_agree():
    assert (
        list(LIMITS) == [each.name for each in dataclasses.fields(Limits)] == list(LimitSpec.__annotations__)
    )


def test_stored_defaults_have_only_names_that_older_nodes_know():
    assert list(Limits().stored()) == ["memory", "children", "descriptors"]


def test_limits_remember_what_was_given_but_compare_by_value():
    limits = Limits(memory="256MiB", cpu=None)
    for each in (limits, copy.deepcopy(limits), pickle.loads(pickle.dumps(limits))):
        assert each.given == {"memory": 256 << 20, "cpu": None}
        assert {each} == {Limits()}
    assert dataclasses.replace(limits, cpu=1).given == DEFAULTS | {"cpu": 1}


@pytest.mark.parametrize(("ceiling", "expected"), [(1 << 20, 1 << 20), (1 << 30, None)])
def test_ceiling_lowers_an_implied_default_but_does_not_raise_it(ceiling, expected):
    assert resolve({}, {}, {"files": ceiling})["files"] == expected


def test_zero_in_a_field_still_means_not_given():
    assert decoded({"children": 0, "cpu": 0.0, "subprocesses": 1}) == {"subprocesses": 0}


def test_limit_without_a_field_travels_by_name(monkeypatch):
    monkeypatch.delitem(wire_limits._FIELD_OFFSETS, "children")
    assert decoded(encode_limits({"children": 7})) == {"children": 7}


@pytest.mark.parametrize(
    "named",
    [[("gpus", 1)], [("cpu", 0), ("cpu", 0)], [("cpu", float("nan"))], [("files", 0.5)], [("files", -1)]],
)
def test_invalid_named_limit_is_refused(named):
    with pytest.raises(LocalError, match=named[0][0]):
        decoded({"named": [{"name": name, "value": value} for name, value in named]})


def test_no_node_drops_a_limit_of_a_saved_session(monkeypatch):
    saved = session_format.SessionDescription(
        name="a", memory=0, pages=[], files=[], clock=0, cpu_ns=0, limits=Limits(cpu=1), protocol=1
    )
    content = session_format.encode(saved)
    monkeypatch.setattr(session_format, "_decode_pages", lambda *_: [])
    assert session_format.decode(content, b"", 0, {}).limits.cpu == 1
    with pytest.raises(LocalError, match="unknown limit 'gpus'"):
        session_format.decode(content.replace(b'"cpu"', b'"gpus"'), b"", 0, {})


if __name__ == "__main__":
    PAGE.write_text(page_with_current_table(), encoding="utf-8")
