"""Generic type parameters and their bindings (brands).

Invariants:

1. A type is *closed* against the brand of its enclosing scope: each parameter is replaced by its binding, and
   an unbound one becomes an AnyPointer.
2. A generic node with bound parameters (`Box(Text)`) gets classes of its own in the module that uses it
   (`Box_of_Text`), in which the parameter's fields have the bound type.
3. Bindings are followed to a depth of three: a struct that nests itself with an ever larger binding ends in
   AnyPointers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.capnp.generate.names import capitalize_first
from wetware.capnp.schema.model import FileNode, Type

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.schema.model import Brand, Node

__all__ = ["bind_brand", "bind_type", "brand_label", "is_bound"]

MAX_DEPTH = 3
UNBOUND_KINDS = frozenset({"parameter", "method_parameter"})


def bind_type(nodes: Mapping[int, Node], t: Type, around: Brand) -> Type:
    """Replace the type parameters in `t` with the types that the enclosing schema node binds them to."""
    match t.kind:
        case "parameter":
            for scope, bindings in around:
                if scope == t.type_id and t.index < len(bindings):
                    bound = bindings[t.index]
                    return t if bound is None or depth(bound) > MAX_DEPTH else bound
        case "list":
            assert t.element is not None
            return Type("list", element=bind_type(nodes, t.element, around))
        case "struct" | "interface":
            return Type(t.kind, type_id=t.type_id, brand=bind_brand(nodes, t.type_id, t.brand, around))
    return t


def bind_brand(nodes: Mapping[int, Node], node_id: int, brand: Brand, around: Brand) -> Brand:
    """Return the type parameter bindings (brand) of a schema node that another node refers to.

    The result includes the bindings that are inherited from the enclosing bindings, `around`.
    """
    given = {
        scope: tuple(None if one is None else bind_type(nodes, one, around) for one in bindings)
        for scope, bindings in brand
    }
    inherited = {scope: bindings for scope, bindings in around if scope not in given}
    scopes = enclosing_scopes(nodes, node_id)
    merged = {**inherited, **given}
    made = tuple((s, merged[s]) for s in sorted(merged) if scopes is None or s in scopes)
    return made if is_bound(made) else ()


def enclosing_scopes(nodes: Mapping[int, Node], node_id: int) -> set[int] | None:
    """Return the ids of a schema node and of its enclosing scopes.

    Return None for the generic parameter or result struct of a method, which has no enclosing scope.
    """
    out = set()
    node = nodes.get(node_id)
    while node is not None and not isinstance(node, FileNode):
        out.add(node.id)
        if node.scope_id == 0:
            return None if node.is_generic else out
        node = nodes.get(node.scope_id)
    return out


def is_bound(brand: Brand) -> bool:
    """Return whether any parameter is bound to a concrete type."""
    return any(one is not None and one.kind not in UNBOUND_KINDS for _, bindings in brand for one in bindings)


def depth(t: Type) -> int:
    """Return the nesting depth of a type."""
    inner = [depth(t.element)] if t.element is not None else []
    inner += [depth(one) for _, bindings in t.brand for one in bindings if one is not None]
    return 1 + max(inner, default=0)


def brand_label(nodes: Mapping[int, Node], brand: Brand) -> str:
    """Return the class name suffix for a set of type parameter bindings, such as `_of_Text`."""
    parts = [type_label(nodes, one) for _, bindings in brand for one in bindings]
    return "_of_" + "_".join(parts)


def type_label(nodes: Mapping[int, Node], t: Type | None) -> str:
    """Return the word that represents a type in a class name."""
    if t is None or t.kind in UNBOUND_KINDS:
        return "Any"
    if t.kind == "list":
        return "ListOf" + type_label(nodes, t.element)
    if t.kind in ("struct", "interface", "enum"):
        name = nodes[t.type_id].name if t.type_id in nodes else "Unknown"
        return capitalize_first(name) + (brand_label(nodes, t.brand) if t.brand else "")
    return "".join(capitalize_first(part) for part in t.kind.split("_"))
