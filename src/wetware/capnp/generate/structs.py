"""Writes the reader, builder and promise classes of a struct or group."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from wetware.capnp.generate.brands import bind_type
from wetware.capnp.generate.names import Names, member_name
from wetware.capnp.generate.plan import ANY_POINTER_KINDS, SCALARS, literal
from wetware.capnp.generate.text import docstring, indent, join_wrapped
from wetware.capnp.wire.notation import to_camel_case

if TYPE_CHECKING:
    from wetware.capnp.generate.plan import NamingPlan
    from wetware.capnp.schema.model import Brand, Field, StructNode, Type

__all__ = ["Member", "StructWriter"]


@dataclass
class Member:
    """A field with its Python name.

    Attributes:
        type: its type; None for a group.
    """

    field: Field
    name: str
    type: Type | None

    @property
    def is_void(self) -> bool:
        """Whether the member is a Void field outside a union."""
        return self.field.tag is None and self.type is not None and self.type.kind == "void"

    @property
    def is_packed(self) -> bool:
        """Whether the member is a scalar or enum field outside a union. Such a field always has a value."""
        return self.field.tag is None and self.type is not None and self.type.kind in (*SCALARS, "enum")


class StructWriter:
    """Generates the Python source code for one struct or group.

    Args:
        plan: the naming plan of the module.
        node: the struct.
        brand: the bindings of its type parameters.
    """

    def __init__(self, plan: NamingPlan, node: StructNode, brand: Brand = ()) -> None:
        self.plan = plan
        self.node = node
        self.brand = brand
        self.name = plan.name(node.id, brand)
        names = Names()
        self.members = []
        for one in node.fields:
            name = member_name(one.name, in_union=one.tag is not None)
            type_ = None if one.type is None else bind_type(plan.nodes, one.type, brand)
            self.members.append(Member(one, names.reserve(name), type_))
        self.names = names
        self.nested = plan.aliases(node, brand)
        self.settable = [one for one in self.members if not one.is_void]

    def group(self, one: Member) -> str:
        """Return the class name of a group."""
        return self.plan.name(one.field.group_id, self.plan.resolve_brand(one.field.group_id, (), self.brand))

    def assignable_type(self, one: Member) -> str:
        """Return the type of the keyword argument for this member."""
        made = f"{self.group(one)}_Fields" if one.type is None else self.plan.assignable_type(one.type)
        optional = self.plan.is_params(self.node) and not one.is_packed and not made.endswith("None")
        return f"{made} | None" if optional else made

    def fields_dict(self) -> list[str]:
        """Return the source lines of the `TypedDict` that describes the struct's fields.

        The `TypedDict` is the type of the keyword arguments of `new`, and of dictionaries that are passed in
        place of the struct.
        """
        name = f"{self.name}_Fields"
        fields = [f'"{one.name}": "{self.assignable_type(one)}"' for one in self.settable]
        return join_wrapped(f'{name} = _rt.TypedDict("{name}", {{', fields, "}, total=False)", level=1)

    def reader(self) -> list[str]:
        """Return the source lines of the reader class."""
        size = f"size=({self.node.data_words}, {self.node.pointers})"
        body = docstring(self.node.doc) if self.node.doc else []
        body += ["__slots__ = ()", *self.plan.alias_lines(self.nested, self.name, "Builder")]
        spelled = {m.name: m.field.name for m in self.members if to_camel_case(m.name) != m.field.name}
        body += [f"_spelled = {spelled!r}"] if spelled else []
        if self.node.tag_count:
            body += self.which()
        for one in self.members:
            body += self.field(one)
        if not self.node.is_group:
            body += [
                "@staticmethod",
                f"def new(**fields: _rt.Unpack[{self.name}_Fields]) -> {self.name}_Builder:",
                f"    return _rt.new_message({self.name}_Builder, fields)",
            ]
        return [f"class {self.name}(_rt.StructReader, {size}, id={self.node.id:#x}):", *indent(body)]

    def which(self) -> list[str]:
        """Return the source lines of the `which` field, which names the union's active member."""
        unknown = "unknown"
        while any(one.name == unknown for one in self.members):
            unknown += "_"
        members = sorted(
            (one for one in self.members if one.field.tag is not None), key=lambda m: m.field.tag or 0
        )
        names = [f'"{name}"' for name in (*(one.name for one in members), unknown)]
        return join_wrapped(
            "which: _rt.Which[_rt.Literal[", names, f"]] = _rt.at({self.node.tag_offset})", level=1
        )

    def field(self, one: Member) -> list[str]:
        """Return the source lines that declare a field, with its `has_` property."""
        arguments = [] if one.type is None else [str(one.field.offset)]
        if one.field.tag is not None:
            arguments.append(str(one.field.tag) if arguments else f"tag={one.field.tag}")
        value = one.field.default.value if one.field.default else None
        if value and one.type is not None and one.type.kind != "void":
            arguments.append(f"default={literal(value)}")
        if one.type is not None and one.type.element is not None and one.type.element.kind == "list":
            arguments.append(f"of=lambda: {self.plan.list_type(one.type.element)}")
        out = [f"{one.name}: {self.annotation(one)} = _rt.at({', '.join(arguments)})"]
        if one.field.doc:
            doc = docstring(one.field.doc)
            out = [out[0][:-1] + (", " if arguments else "") + f"doc={doc[0]}", *doc[1:]]
            out[-1] += ")"
        if one.type is not None and one.type.kind == "struct":
            name = self.names.reserve(f"has_{one.name}")
            out += [f'{name} = _rt.has("{one.name}")']
        return out

    def annotation(self, one: Member) -> str:
        """Return the type annotation of a field."""
        if one.type is None:
            return f"_rt.Group[{self.group(one)}, {self.group(one)}_Builder]"
        if one.type.kind == "void":
            return "_rt.Void" if one.is_void else "_rt.VoidMember"
        return self.plan.field_type(one.type)

    def builder(self) -> list[str]:
        """Return the source lines of the builder class."""
        body = ["__slots__ = ()"]
        for one in self.members:
            if one.type is None:
                made = f"_rt.InitStruct[{self.group(one)}_Builder]" if one.field.tag is not None else ""
            elif one.type.kind == "struct":
                made = f"_rt.InitStruct[{self.plan.name(one.type.type_id, one.type.brand)}_Builder]"
            elif one.type.element is not None:
                made = f"_rt.InitList[{self.plan.element_type(one.type.element, build=True)}]"
            else:
                made = ""
            if made:
                name = self.names.reserve(f"init_{one.name}")
                body += [f'{name}: {made} = _rt.init("{one.name}")']
        head = f"class {self.name}_Builder({self.name}, _rt.StructBuilder):"
        return [f"{head} {body[0]}"] if len(body) == 1 else [head, *indent(body)]

    def pipeline(self) -> list[str]:
        """Return the source lines of the struct's promise classes.

        The first class represents the struct inside pending results. The second represents a pending call
        that returns the struct.
        """
        if self.plan.is_params(self.node):
            return []
        out: list[str] = []
        inherit = ""
        if self.plan.supports_pipelining(self.node, self.brand):
            inherit = f"{self.name}_Pipeline, "
            out = [
                f"class {self.name}_Pipeline(_rt.Pipeline):",
                "    __slots__ = ()",
                *indent(self.capabilities()),
            ]
        if self.node.is_group:
            return out
        return [*out, f"class {self.name}_Promise({inherit}_rt.PendingCall[{self.name}]): __slots__ = ()"]

    def capabilities(self) -> list[str]:
        """Return the source lines that declare the pipelined fields (those usable before a call returns)."""
        out = []
        names = Names(frozenset({"done", "cancel"}))
        for one in self.members:
            if not self.plan.field_supports_pipelining(one.field, self.brand):
                continue
            index = str(one.field.offset)
            if one.type is None:
                kind, index = f"{self.group(one)}_Pipeline", ""
            elif one.type.kind == "struct":
                kind = f"{self.plan.name(one.type.type_id, one.type.brand)}_Pipeline"
            else:
                kind = (
                    "_rt.AnyPipeline" if one.type.kind in ANY_POINTER_KINDS else self.plan.read_type(one.type)
                )
            out.append(f"{names.reserve(one.name)}: _rt.Pipelined[{kind}] = _rt.pipelined({index})")
        return out
