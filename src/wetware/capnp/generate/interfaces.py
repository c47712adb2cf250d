"""Writes the classes of an interface: its client and its server."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from wetware.capnp.generate.names import Names, method_name
from wetware.capnp.generate.plan import STREAM_RESULT
from wetware.capnp.generate.structs import StructWriter
from wetware.capnp.generate.text import docstring, indent, join_wrapped
from wetware.capnp.schema.model import EnumNode, InterfaceNode, StructNode
from wetware.capnp.wire.notation import to_camel_case

if TYPE_CHECKING:
    from wetware.capnp.generate.plan import NamingPlan
    from wetware.capnp.schema.model import Brand, Method, Superclass

__all__ = ["InterfaceWriter"]

BUILTINS = frozenset({"int", "bool", "str", "float", "memoryview"})


class InterfaceWriter:
    """Generates the Python source code for one interface.

    Args:
        plan: the naming plan of the module.
        node: the interface.
        brand: the bindings of its type parameters.
    """

    def __init__(self, plan: NamingPlan, node: InterfaceNode, brand: Brand = ()) -> None:
        self.plan = plan
        self.node = node
        self.brand = brand
        self.name = plan.name(node.id, brand)
        names = Names(frozenset(self.inherited_method_names()))
        self.methods = [
            (number, m, names.reserve(method_name(m.name))) for number, m in enumerate(node.methods)
        ]
        self.nested = plan.aliases(node, brand, self.inherited_nested_names())

    def inherited_method_names(self) -> set[str]:
        """Return the names of the methods that this interface inherits."""
        out: set[str] = set()
        for base in self.ancestors(self.node):
            found = self.plan.nodes[base]
            assert isinstance(found, InterfaceNode)
            out |= {method_name(m.name) for m in found.methods}
        return out

    def ancestors(self, node: InterfaceNode) -> set[int]:
        """Return the ids of all direct and indirect superclasses of an interface."""
        out: set[int] = set()
        for base in node.superclasses:
            found = self.plan.nodes[base.id]
            assert isinstance(found, InterfaceNode)
            out |= {base.id} | self.ancestors(found)
        return out

    def type_names_nested_in(self, base: int) -> set[str]:
        """Return the names of the types that are nested in the superclass `base`."""
        prefix = self.plan.local_name(base) + "_"
        inner = self.plan.nested_nodes(self.plan.nodes[base])
        typed = [one for one in inner if isinstance(one, (StructNode, EnumNode, InterfaceNode))]
        return {self.plan.local_name(one.id).removeprefix(prefix) for one in typed}

    def inherited_nested_names(self) -> frozenset[str]:
        """Return the names of the types that are nested in any superclass of this interface."""
        return frozenset().union(*(self.type_names_nested_in(base) for base in self.ancestors(self.node)))

    def ignore_comment(self) -> str:
        """Return a `type: ignore` comment if several superclasses have nested types of the same name."""
        names = [name for base in self.ancestors(self.node) for name in self.type_names_nested_in(base)]
        return (
            "  # type: ignore[misc]"
            if len(set(names)) < len(names) and len(self.node.superclasses) > 1
            else ""
        )

    def bases(self, suffix: str, root: str) -> str:
        """Return the base classes, omitting any that another base already extends."""
        ids = list(dict.fromkeys(base.id for base in self.node.superclasses))
        covered: set[int] = set()
        for one in ids:
            found = self.plan.nodes[one]
            assert isinstance(found, InterfaceNode)
            covered |= self.ancestors(found)
        names = [self.base(one) for one in self.node.superclasses if one.id in ids and one.id not in covered]
        names = list(dict.fromkeys(names))
        self.plan.base_modules |= {name.partition(".")[0] for name in names if "." in name}
        return ", ".join(name + suffix for name in names) or root

    def base(self, one: Superclass) -> str:
        """Return the class name of a superclass."""
        return self.plan.name(one.id, self.plan.resolve_brand(one.id, one.brand, self.brand))

    def qualify_builtins(self, text: str) -> str:
        """Qualify the names of builtin types in `text` if a method of this interface has the same name."""
        for _, _, name in self.methods:
            if name in BUILTINS:
                text = re.sub(rf"(?<![\w.]){name}(?!\w)", f"_rt.builtins.{name}", text)
        return text

    def params(self, method: Method) -> StructWriter:
        """Return the writer for a method's parameter struct."""
        node = self.plan.nodes[method.params_id]
        assert isinstance(node, StructNode)
        return StructWriter(
            self.plan, node, self.plan.resolve_brand(node.id, method.params_brand, self.brand)
        )

    def results_name(self, method: Method) -> str:
        """Return the class name of a method's result struct."""
        brand = self.plan.resolve_brand(method.results_id, method.results_brand, self.brand)
        return self.plan.name(method.results_id, brand)

    def client(self) -> list[str]:
        """Return the source lines of the client class."""
        name = "" if self.name == self.node.name else f', name="{self.node.name}"'
        bases = self.bases("", "_rt.Client")
        out = [f"class {self.name}({bases}, id={self.node.id:#x}{name}):{self.ignore_comment()}"]
        body = docstring(self.node.doc) if self.node.doc else []
        body += ["__slots__ = ()", *self.plan.alias_lines(self.nested, self.name, "Server")]
        for number, method, name in self.methods:
            streaming = method.results_id == STREAM_RESULT
            return_type = "_rt.Awaitable[None]" if streaming else f"{self.results_name(method)}_Promise"
            spelled = "" if to_camel_case(name) == method.name else f', "{method.name}"'
            params = self.params(method)
            given = f", **params: _rt.Unpack[{params.name}_Fields]" if params.settable else ""
            head = f"def {name}(self{given}) -> {return_type}:"
            body += [f"@_rt.method({number}{spelled})"]
            # pyright treats a function whose body ends with `...` as a declaration
            body += [head, *indent([*docstring(method.doc), "..."])] if method.doc else [f"{head} ..."]
        return [*out, *indent(body)]

    def server(self) -> list[str]:
        """Return the source lines of the abstract server class."""
        body = ["__slots__ = ()"]
        for _, method, name in self.methods:
            given = [f"{one}: {self.qualify_builtins(kind)}" for one, kind in self.arguments(method)]
            head = f"async def {name}("
            tail = f") -> {self.qualify_builtins(self.return_type(method))}: ..."
            body += ["@_rt.abstractmethod"]
            body += join_wrapped(head, ["self", "*", *given, "context: _rt.CallContext"], tail, level=1)
        head = f"class {self.name}_Server({self.bases('_Server', '_rt.Server')}, client={self.name}):"
        return [f"{head} {body[0]}"] if len(body) == 1 else [head, *indent(body)]

    def return_type(self, method: Method) -> str:
        """Return the annotation for the return value of a server method."""
        if method.results_id == STREAM_RESULT:
            return "None"
        name = self.results_name(method)
        return f"_rt.Returns[{name}, {name}_Fields]"

    def arguments(self, method: Method) -> list[tuple[str, str]]:
        """Return a server method's parameters.

        These are the fields of the parameter struct, or the whole struct if it is a union.
        """
        params = self.params(method)
        if params.node.tag_count:
            return [("params", params.name)]
        return [
            (one.name, params.group(one) if one.type is None else self.plan.read_type(one.type))
            for one in params.settable
        ]
