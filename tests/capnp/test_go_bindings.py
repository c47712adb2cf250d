"""The Go SDK's committed bindings have every type, field, method and enumerant of their schemas."""

import re
from pathlib import Path

import pytest

from wetware.capnp.generate.compiler import compile_schemas
from wetware.capnp.schema.decode import decode_request
from wetware.capnp.schema.model import EnumNode, InterfaceNode, StructNode

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
BINDINGS = sorted((ROOT / "sdk" / "go" / "api").glob("*.capnp.go"))
OMITTED = r"store\.capnp:Member\b"
"""The interface that `generate.sh` omits, because only nodes use it."""


def expected_declarations(nodes, node, name):
    """Yield the declarations that capnpc-go writes for the members of a node whose Go type is `name`."""
    if isinstance(node, EnumNode):
        yield from (f"{name}_{one.name}" for one in node.enumerants)
    elif isinstance(node, InterfaceNode):
        yield from (f"{name}.{one.name}" for one in node.methods)
    else:
        for field in node.fields:
            if field.tag is not None:
                yield f"{name}_Which_{field.name}"
            else:
                yield f"{name}.{field.name}"
            if field.group_id:
                yield from expected_declarations(nodes, nodes[field.group_id], f"{name}_{field.name}")


def test_go_bindings_are_up_to_date():
    source = "".join(path.read_text() for path in BINDINGS)
    names = {int(number, 16): name for name, number in re.findall(r"const (\w+)_TypeID = (\w+)", source)}
    declared = set(re.findall(r"(?m)^\t(\w+) +\w+ = \d+$", source))
    for kind, method in re.findall(r"(?m)^func \(\w (\w+)\) (\w+?)_?\(", source):
        declared.add(f"{kind}.{method[0].lower()}{method[1:]}")
    schemas = [path.stem for path in BINDINGS]
    nodes, _ = decode_request(compile_schemas([ROOT / "src/wetware/schema" / name for name in schemas]))

    expected = []
    for node in nodes.values():
        path = node.display_name.rpartition("/")[2]
        if path.partition(":")[0] not in schemas or re.match(OMITTED, path):
            continue
        if isinstance(node, EnumNode | InterfaceNode) or (isinstance(node, StructNode) and not node.is_group):
            expected += expected_declarations(nodes, node, names.get(node.id, path))

    assert "Executor_spawn_Results.process" in expected
    assert [one for one in expected if one not in declared] == [], "run sdk/go/generate.sh"
