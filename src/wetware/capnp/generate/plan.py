"""Assigns a Python name and module to each schema node, and formats types for annotations.

Invariants:

1. Nested nodes become module-level classes with joined names, which are reached through the outer class too
   (`Person.PhoneNumber = Person_PhoneNumber`).
2. Types are named before constants: a constant `url` beside a struct `URL` is `URL_`.
3. A type parameter is an AnyPointer if it is unbound; bindings are handled in `brands`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from wetware.capnp.errors import SchemaError
from wetware.capnp.generate.brands import bind_brand, bind_type, brand_label
from wetware.capnp.generate.imports import Imports
from wetware.capnp.generate.names import Names, capitalize_first, constant_name, type_name
from wetware.capnp.schema.model import (
    ConstNode,
    EnumNode,
    FileNode,
    InterfaceNode,
    RequestedFile,
    StructNode,
    Type,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.schema.model import Brand, Field, Node

__all__ = ["STREAM_RESULT", "Alias", "NamingPlan", "literal"]

STREAM_RESULT = 0x995F9A3377C0B16E

SCALARS = {
    "bool": "bool",
    "int8": "int",
    "int16": "int",
    "int32": "int",
    "int64": "int",
    "uint8": "int",
    "uint16": "int",
    "uint32": "int",
    "uint64": "int",
    "float32": "float",
    "float64": "float",
}
# the suffixes of the classes generated for a node
CLASS_SUFFIXES = ("Builder", "Fields", "Capabilities", "Pipeline", "Promise", "Server")

ANY_POINTER_KINDS = frozenset({"any_pointer", "any_struct", "any_list", "parameter", "method_parameter"})


def literal(value: object) -> str:
    """Format a constant or a default value as a Python expression."""
    text = repr(value)
    return f'float("{text}")' if text in ("inf", "-inf", "nan") else text


@dataclass(frozen=True)
class Alias:
    """A nested class, accessed through its enclosing class.

    Attributes:
        name: the name of the nested class as an attribute of the enclosing class.
        target: the module-level name of the nested class.
        typed: whether type checkers may see the alias. False if the alias would shadow a module-level name in
            the annotations of the enclosing class.
    """

    name: str
    target: str
    typed: bool


@dataclass
class NamingPlan:
    """The names of everything that one generated module defines or uses.

    Attributes:
        nodes: all schema nodes in the compiler's request.
        file: the file that the module is generated from.
        package: whether the module is in a package, as far as is known at generation time.
        flat: the module-level names of this file's own schema nodes.
        names: all names that are taken.
        imports: the modules referenced so far.
        constants: the names of this file's constants.
        base_modules: the modules that define base classes of this module's classes.
        bound_names: the names of generic nodes with bound parameters.
        others: the naming plans of other schema files.
        waiting: the instantiations of generic types that still have to be generated.
    """

    nodes: Mapping[int, Node]
    file: RequestedFile
    package: bool
    flat: dict[int, str] = field(default_factory=dict)
    names: Names = field(default_factory=Names)
    constants: dict[int, str] = field(default_factory=dict)
    base_modules: set[str] = field(default_factory=set)
    bound_names: dict[tuple[int, Brand], str] = field(default_factory=dict)
    waiting: list[tuple[int, Brand]] = field(default_factory=list)
    others: dict[int, NamingPlan] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.imports = Imports(self.nodes, self.file, package=self.package)

    def nodes_in_output_order(self) -> list[Node]:
        """Return the module's nodes in output order: enums first, and nested nodes before outer nodes.

        An interface always comes after its superclasses.
        """
        out: list[Node] = []
        seen: set[int] = set()
        done: set[int] = set()

        def add(node: Node) -> None:
            if node.id in done:
                return
            done.add(node.id)
            if isinstance(node, InterfaceNode):
                for base in node.superclasses:
                    if self.defining_file_id(base.id) == self.file.id:
                        add(self.nodes[base.id])
            out.append(node)

        def visit(node: Node) -> None:
            if node.id in seen:
                return
            seen.add(node.id)
            for inner in self.nested_nodes(node):
                visit(inner)
            add(node)

        for _, child in self.nodes[self.file.id].nested:
            if child in self.nodes:
                visit(self.nodes[child])
        return sorted(out, key=lambda node: not isinstance(node, EnumNode))

    def nested_nodes(self, node: Node) -> list[Node]:
        """Return the nodes nested in a node, including groups and the structs of methods."""
        found = [self.nodes[child] for _, child in node.nested if child in self.nodes]
        if isinstance(node, StructNode):
            found += [self.nodes[f.group_id] for f in node.fields if f.group_id]
        if isinstance(node, InterfaceNode):
            for method in node.methods:
                for one in (method.params_id, method.results_id):
                    made = self.nodes[one]
                    if made.scope_id == 0 and one != STREAM_RESULT:
                        found.append(made)
        return found

    def assign(self) -> None:
        """Assign a Python name to every schema node of this file."""
        self.assign_nested_names(self.nodes[self.file.id], "")
        for node in self.nodes_in_output_order():
            if isinstance(node, ConstNode):
                outer = self.flat.get(node.scope_id)
                name = f"{outer}_{constant_name(node.name)}" if outer else constant_name(node.name)
                self.constants[node.id] = self.names.reserve(name)

    def assign_nested_names(self, node: Node, prefix: str) -> None:
        """Recursively assign names to the nodes that are nested in `node`."""
        for name, child in node.nested:
            if isinstance(self.nodes.get(child), (StructNode, EnumNode, InterfaceNode)):
                self.reserve_name(child, type_name(prefix + name))
        if isinstance(node, StructNode):
            for one in node.fields:
                if one.group_id:
                    self.reserve_name(one.group_id, prefix + capitalize_first(one.name))
        if isinstance(node, InterfaceNode):
            for method in node.methods:
                for one_id, suffix in ((method.params_id, "Params"), (method.results_id, "Results")):
                    if self.nodes[one_id].scope_id == 0 and one_id != STREAM_RESULT:
                        self.reserve_name(one_id, prefix + capitalize_first(method.name) + suffix)

    def aliases(self, node: Node, brand: Brand = (), hidden: frozenset[str] = frozenset()) -> list[Alias]:
        """Return the aliases through which nested nodes are accessed on their enclosing class.

        Args:
            node: the enclosing node.
            brand: the bindings of its type parameters.
            hidden: names that type checkers know from a base class.
        """
        out = []
        for inner in self.nested_nodes(node):
            if isinstance(inner, (StructNode, EnumNode, InterfaceNode)):
                flat = self.local_name(inner.id).removeprefix(self.local_name(node.id) + "_")
                target = self.name(inner.id, self.resolve_brand(inner.id, (), brand))
                names = [type_name(flat)]
                if flat == f"{inner.name}_" and inner.name not in ("Builder", "Server"):
                    names.append(inner.name)  # the underscore is only needed at module level
                out += [Alias(one, target, self.names.is_free(one) and one not in hidden) for one in names]
        return out

    def reserve_name(self, node_id: int, name: str) -> None:
        """Assign a node's name, and reserve the names derived from it."""
        self.flat[node_id] = self.names.reserve(name)
        for suffix in CLASS_SUFFIXES:
            self.names.reserve(f"{self.flat[node_id]}_{suffix}")
        self.assign_nested_names(self.nodes[node_id], self.flat[node_id] + "_")

    def defining_file_id(self, node_id: int) -> int:
        """Return the id of the file that defines a schema node."""
        if node_id in self.flat:
            return self.file.id
        node = self.nodes.get(node_id)
        while node is not None and not isinstance(node, FileNode):
            node = self.nodes.get(node.scope_id)
        return 0 if node is None else node.id

    def resolve_brand(self, node_id: int, brand: Brand, around: Brand) -> Brand:
        """Return the type parameter bindings (brand) of a schema node that another node refers to."""
        return bind_brand(self.nodes, node_id, brand, around) if self.nodes[node_id].is_generic else ()

    def local_name(self, node_id: int) -> str:
        """Return a schema node's name in its own module, without generic bindings."""
        if node_id in self.flat:
            return self.flat[node_id]
        made = self.defining_plan(node_id)
        if made is None:
            raise SchemaError(f"node {node_id:#x} is missing from the compiled schema")
        return made.flat[node_id]

    def defining_plan(self, node_id: int) -> NamingPlan | None:
        """Return the naming plan of the imported schema file that defines a node."""
        home = self.defining_file_id(node_id)
        if home and home != self.file.id:
            return self.plan_for_file(home)
        # a method's structs have no scope id
        for node in self.nodes.values():
            if isinstance(node, FileNode) and node.id != self.file.id:
                other = self.plan_for_file(node.id)
                if node_id in other.flat:
                    return other
        return None

    def name(self, node_id: int, brand: Brand = ()) -> str:
        """Return the class name by which this module refers to a node, and record any import it needs.

        Raises:
            SchemaError: the node's file is not part of the request.
        """
        if self.is_empty(self.nodes.get(node_id)):
            return "_rt.Empty"
        if brand and not isinstance(self.nodes.get(node_id), EnumNode):
            made = self.bound_names.get((node_id, brand))
            if made is None:
                made = self.names.reserve(self.local_name(node_id) + brand_label(self.nodes, brand))
                for suffix in CLASS_SUFFIXES:
                    self.names.reserve(f"{made}_{suffix}")
                self.bound_names[node_id, brand] = made
                self.waiting.append((node_id, brand))
            return made
        if node_id in self.flat:
            return self.flat[node_id]
        other = self.defining_plan(node_id)
        if other is None:
            raise SchemaError(f"node {node_id:#x} is missing from the compiled schema")
        return f"{self.imports.name(other.file.id)}.{other.flat[node_id]}"

    def plan_for_file(self, file_id: int) -> NamingPlan:
        """Return the naming plan of another file in the request."""
        if file_id not in self.others:
            other = NamingPlan(
                self.nodes, RequestedFile(file_id, self.nodes[file_id].display_name), self.package
            )
            other.assign()
            self.others[file_id] = other
        return self.others[file_id]

    def alias_lines(self, aliases: list[Alias], owner: str, derived: str) -> list[str]:
        """Return the lines of a class body that define aliases for its nested classes.

        The lines also define `derived` as an alias for the class `{owner}_{derived}`, if that name is free.
        """
        typed = [f'{one.name}: _rt.TypeAlias = "{one.target}"' for one in aliases if one.typed]
        if self.names.is_free(derived):
            typed.append(f'{derived}: _rt.TypeAlias = "{owner}_{derived}"')
        hidden = [f'    {one.name} = "{one.target}"' for one in aliases if not one.typed]
        return [*typed, *(["if not _rt.TYPE_CHECKING:", *hidden] if hidden else [])]

    def list_type(self, element: Type) -> str:
        """Return the expression for the type of a list of `element`."""
        kind = element.kind
        if kind in SCALARS or kind in ("void", "text", "data"):
            return f"_rt.listtypes.{kind.upper()}_LIST"
        if kind in ANY_POINTER_KINDS:
            return "_rt.listtypes.ANY_LIST"
        if kind == "capability":
            return "_rt.listtypes.CLIENT_LIST"
        if kind == "list":
            assert element.element is not None
            return f"_rt.ListListType({self.list_type(element.element)})"
        return f"_rt.list_of_{kind}({self.name(element.type_id, element.brand)})"

    def field_type(self, t: Type) -> str:
        """Return the annotation of a field of type `t`, which must not be Void or a group."""
        if t.element is None:
            return f"_rt.{self.type_of(t)}"
        element = t.element
        if element.kind == "list":
            return f"_rt.List[{self.element_type(element, build=False)}, {self.assignable_type(element)}]"
        name, bracket, arguments = self.type_of(element).partition("[")
        name = {"AnyPointer": "Any", "Capability": "Client"}.get(name, name)
        return f"_rt.{name}List{bracket}{arguments}"

    def type_of(self, t: Type) -> str:
        """Return the annotation for a non-list type, using the names that `generated.py` defines."""
        match t.kind:
            case "enum":
                return f"Enum[{self.name(t.type_id)}]"
            case "interface":
                own, *free = self.class_names(t)
                accepted = [f"{own}_Server", *(f"{name} | {name}_Server" for name in free)]
                return f"Interface[{own}, {' | '.join(accepted)}]"
            case "struct":
                own, *free = self.class_names(t)
                return f"Struct[{own}, {own}_Builder, {' | '.join([*free, f'{own}_Fields'])}]"
            case "capability":
                return "Capability"
        if t.kind in ANY_POINTER_KINDS:
            return "AnyPointer"
        return capitalize_first(t.kind).replace("Uint", "UInt")

    def read_type(self, t: Type, *, build: bool = False) -> str:
        """Return the Python type of a field's value in a reader, or in a builder if `build` is true."""
        kind = t.kind
        if kind in SCALARS:
            return SCALARS[kind]
        match kind:
            case "void":
                return "None"
            case "text":
                return "str"
            case "data":
                return "memoryview"
            case "list":
                assert t.element is not None
                base = "_rt.ListBuilder" if build else "_rt.ListReader"
                element = t.element
                return f"{base}[{self.element_type(element, build=build)}]"
            case "enum" | "interface":
                return self.name(t.type_id, t.brand)
            case "struct":
                return self.name(t.type_id, t.brand) + ("_Builder" if build else "")
            case "capability":
                return "_rt.AnyClient"
        return "_rt.AnyPointerBuilder" if build else "_rt.AnyPointerReader"

    def element_type(self, t: Type, *, build: bool) -> str:
        """Return the Python type of a list element. Only struct elements can have a builder type."""
        return self.read_type(t, build=build and t.kind == "struct")

    def assignable_type(self, t: Type) -> str:
        """Return the Python type of the values that can be assigned to a field of type `t`."""
        kind = t.kind
        if kind in SCALARS:
            return SCALARS[kind]
        match kind:
            case "void":
                return "bool"
            case "text":
                return "str"
            case "data":
                return "_rt.Bytes"
            case "list":
                assert t.element is not None
                return f"_rt.Iterable[{self.assignable_type(t.element)}]"
            case "enum":
                return self.name(t.type_id)
            case "interface":
                names = self.class_names(t)
                return " | ".join(f"{name} | {name}_Server" for name in names) + " | None"
            case "struct":
                names = self.class_names(t)
                return " | ".join([*names, f"{names[0]}_Fields"])
            case "capability":
                return "_rt.AnyClient | _rt.AnyServer | None"
        return "_rt.AnyValue"

    def class_names(self, t: Type) -> list[str]:
        """Return the class name of a type and, if the type is generic, the name of its unbound class."""
        own = self.name(t.type_id, t.brand)
        return [own, self.name(t.type_id)] if t.brand else [own]

    def supports_pipelining(
        self, node: StructNode, brand: Brand = (), seen: frozenset[int] = frozenset()
    ) -> bool:
        """Return whether this struct has capability fields that can be called before the struct arrives."""
        if node.id in seen:
            return False
        seen |= {node.id}
        return any(self.field_supports_pipelining(f, brand, seen) for f in node.fields)

    def field_supports_pipelining(
        self, one: Field, brand: Brand = (), seen: frozenset[int] = frozenset()
    ) -> bool:
        """Return whether a field contains capabilities that support promise pipelining."""
        if one.group_id:
            group = self.nodes[one.group_id]
            return isinstance(group, StructNode) and self.supports_pipelining(group, brand, seen)
        assert one.type is not None
        t = bind_type(self.nodes, one.type, brand)
        if t.kind in ("interface", "capability") or t.kind in ANY_POINTER_KINDS:
            return True
        if t.kind != "struct":
            return False
        struct = self.nodes.get(t.type_id)
        return isinstance(struct, StructNode) and self.supports_pipelining(struct, t.brand, seen)

    def is_empty(self, node: Node | None) -> bool:
        """Return whether a schema node is the empty parameter struct or empty result struct of a method."""
        return isinstance(node, StructNode) and node.scope_id == 0 and "$" in node.name and not node.fields

    def is_params(self, node: Node) -> bool:
        """Return whether a schema node is the implicit parameter struct of a method."""
        return node.scope_id == 0 and node.name.endswith("$Params")
