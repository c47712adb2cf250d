"""Assembles one generated module."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.capnp.generate.interfaces import InterfaceWriter
from wetware.capnp.generate.names import Names, constant_name
from wetware.capnp.generate.plan import ANY_POINTER_KINDS, NamingPlan, literal
from wetware.capnp.generate.structs import StructWriter
from wetware.capnp.generate.text import docstring, indent
from wetware.capnp.schema.model import ConstNode, Enumerant, EnumNode, InterfaceNode, StructNode
from wetware.capnp.wire.notation import to_camel_case

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.schema.model import Brand, Node, RequestedFile

__all__ = ["write_module"]


HEADER = """
# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt
"""


def write_module(nodes: Mapping[int, Node], file: RequestedFile, *, package: bool) -> str:
    """Return the source code of the module for a schema file.

    Args:
        nodes: all schema nodes in the compiler's request.
        file: the schema file.
        package: whether the module will be in a package.
    """
    plan = NamingPlan(nodes, file, package)
    plan.assign()
    units: dict[str, GeneratedNode] = {}
    for node in plan.nodes_in_output_order():
        write_node(plan, node, (), units)
    ordered = sort_bases_first(units)
    constants = [constant(plan, node) for node in plan.nodes_in_output_order() if isinstance(node, ConstNode)]
    out = docstring(
        f"Generated from {Path(file.filename).name} by "
        "`python -m wetware.capnp.generate`; do not edit."
        + (f"\n\n{plan.nodes[file.id].doc}" if plan.nodes[file.id].doc else "")
    )
    out += [*HEADER.rstrip().split("\n"), "", f"_FILE_ID = {file.id:#x}"]
    # Schema files may import each other cyclically, so only base classes are imported before the classes.
    modules = sorted(plan.imports.statements.items())
    early = [line for name, lines in modules if name in plan.base_modules for line in lines]
    late = [line for name, lines in modules if name not in plan.base_modules for line in lines]
    for lines in (early, *(unit.body for unit in ordered), late, constants):
        out += ["", *lines] if lines else []
    if schema_names := [line for unit in ordered for line in unit.schema_names]:
        out += ["", "if not _rt.TYPE_CHECKING:", *indent(schema_names)]
    if fields := [line for unit in ordered for line in unit.fields]:
        out += ["", "if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries", *indent(fields)]
    return "\n".join(out) + "\n"


@dataclass
class GeneratedNode:
    """The generated source code for one schema node.

    Attributes:
        bases: the names of its base classes in this module.
        body: the source lines of its classes.
        fields: the source lines of the `TypedDict` that describes its fields.
        schema_names: the statement that records the names that an enum's values have in the schema.
    """

    bases: list[str] = field(default_factory=list)
    body: list[str] = field(default_factory=list)
    fields: list[str] = field(default_factory=list)
    schema_names: list[str] = field(default_factory=list)


def write_node(plan: NamingPlan, node: Node, brand: Brand, units: dict[str, GeneratedNode]) -> None:
    """Write the classes of a schema node, and of any generic instantiations that are not written yet."""
    if not isinstance(node, (EnumNode, StructNode, InterfaceNode)) or plan.is_empty(node):
        return
    own = GeneratedNode()
    if isinstance(node, EnumNode):
        own.body = enum(plan, node)
        schema_names = {name: one.name for name, one in enumerants(node) if to_camel_case(name) != one.name}
        own.schema_names = [f"{plan.name(node.id)}._spelled = {schema_names!r}"] if schema_names else []
    elif isinstance(node, StructNode):
        writer = StructWriter(plan, node, brand)
        own.body = [*writer.reader(), *writer.builder(), *writer.pipeline()]
        own.fields = writer.fields_dict()
    else:
        face = InterfaceWriter(plan, node, brand)
        own.body = [*face.client(), *face.server()]
        own.bases = [face.base(one) for one in node.superclasses]
    while plan.waiting:
        node_id, bound = plan.waiting.pop()
        write_node(plan, plan.nodes[node_id], bound, units)
    units[plan.name(node.id, brand)] = own


def sort_bases_first(units: Mapping[str, GeneratedNode]) -> list[GeneratedNode]:
    """Return the generated nodes in their original order, but with base classes before subclasses."""
    out: dict[str, GeneratedNode] = {}

    def add(name: str) -> None:
        if name in units and name not in out:
            for base in units[name].bases:
                add(base)
            out[name] = units[name]

    for name in units:
        add(name)
    return list(out.values())


def enum(plan: NamingPlan, node: EnumNode) -> list[str]:
    """Return the source lines of an enum class."""
    out = [f"class {plan.name(node.id)}(_rt.CapnpEnum):"]
    out += indent(docstring(node.doc)) if node.doc else []
    for number, (name, one) in enumerate(enumerants(node)):
        out.append(f"    {name} = {number}")
        if one.doc:
            out += indent(docstring(one.doc))
    return out


def enumerants(node: EnumNode) -> list[tuple[str, Enumerant]]:
    """Return the values of an enum with their Python names."""
    names = Names()
    return [(names.reserve(constant_name(one.name)), one) for one in node.enumerants]


def constant(plan: NamingPlan, node: ConstNode) -> str:
    """Return the source line that defines a constant."""
    name = plan.constants[node.id]
    t, value = node.type, node.value.value
    if t.kind in ("list", "struct", *ANY_POINTER_KINDS):
        read = f"_rt.MessageReader([{value if isinstance(value, bytes) else bytes(8)!r}]).get_root()"
        if t.kind == "struct":
            read += f".as_struct({plan.name(t.type_id, t.brand)})"
        elif t.kind == "list":
            assert t.element is not None
            read += f".as_list({plan.list_type(t.element)})"
        return f"{name}: _rt.Final[{plan.read_type(t)}] = {read}"
    if t.kind == "enum":
        return f"{name}: _rt.Final = {plan.name(t.type_id)}.of({value!r})"
    empty = {"float32": 0.0, "float64": 0.0, "data": b"", "text": "", "void": None, "interface": None}
    return f"{name}: _rt.Final = {literal(value or empty.get(t.kind, value))}"
