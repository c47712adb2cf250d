"""Only `wasm/unsafe/` can touch raw memory or call wasmtime, and its declarations match wasmtime's own."""

import ast
import ctypes
import re
import struct
from pathlib import Path

import audit_lists
import pytest
from wasmtime import _bindings as declared

import wetware
from wetware.wasm.unsafe import capi

SRC = Path(wetware.__file__).parent
UNSAFE = SRC / "wasm" / "unsafe"
MEMORY = "wasm/unsafe/memory.py"
MAX_RAW_MEMORY_LINES = 800

PLAIN_CTYPES = {
    *("CDLL", "get_errno", "create_string_buffer"),
    *("c_bool", "c_char_p", "c_int", "c_int64", "c_long", "c_size_t", "c_uint8", "c_uint32", "c_uint64"),
}
"""The names in `ctypes` with which a module can make a system call, but cannot use an address."""
CTYPES_USERS = {
    **dict.fromkeys(("base/system/linux.py", "cli/checks.py", "host/heap.py"), PLAIN_CTYPES),
    **dict.fromkeys(("wasm/files/confined_paths.py", "wasm/files/kernel_stat.py"), PLAIN_CTYPES),
    "wasm/system/linux_capabilities.py": PLAIN_CTYPES | {"PyDLL"},
    # These two take the address of the host's own data, for the kernel and for a comparison.
    "wasm/system/system_calls.py": PLAIN_CTYPES | {"addressof"},
    "bench/thread_states.py": {"addressof", "c_char", "pythonapi"},
    "wasm/unsafe/capi.py": PLAIN_CTYPES | {"PyDLL", "CFUNCTYPE", "POINTER", "Array", "cast", "c_void_p"},
}
"""What each module besides `MEMORY` may take from `ctypes`."""
RAW_NAMES = {
    *("from_address", "from_buffer", "memmove", "memcpy", "memset", "string_at", "mremap", "mprotect"),
    *("_ADDRESS_SPACE", "_point_at"),
}
"""The attributes of other objects, such as libc or a `ctypes` type, that reach memory by its address."""
PACKAGE_NAMES = {"capi", "loan_at", "POLLED_STORES", "read_native", "write_native"}
PACKAGE_NAMES |= {"native_reader", "native_writer"}
"""The names in `wasm/unsafe/` that take or return addresses."""


@pytest.fixture(scope="module")
def suspects():
    """Parse the host's modules that mention any of these names."""
    words = [word.encode() for word in ("ctypes", "wasm.unsafe", *RAW_NAMES)]
    sources = {str(path.relative_to(SRC)): path.read_bytes() for path in SRC.rglob("*.py")}
    return {
        name: list(ast.walk(ast.parse(text)))
        for name, text in sources.items()
        if not name.startswith("guest/") and any(word in text for word in words)
    }


def violations(name, nodes):
    """Return what a module uses although it may not."""
    found, allowed = set(), CTYPES_USERS.get(name)
    for node in nodes if name != MEMORY else ():
        match node:
            case ast.Import(names=names):
                modules = [each for each in names if each.name.partition(".")[0] == "ctypes"]
                found |= {each.name for each in modules if allowed is None or each.asname}
                found |= {each.name for each in names if each.name.startswith("wetware.wasm.unsafe")}
            case ast.ImportFrom(module="ctypes" | "_ctypes" as module):
                found.add(module)
            case ast.ImportFrom(module=str(module), names=names) if "wasm.unsafe" in module:
                if not name.startswith("wasm/unsafe/"):
                    whole = module.endswith((".unsafe", ".capi"))
                    found |= {each.name for each in names if whole or each.name in PACKAGE_NAMES}
            case ast.Attribute(value=ast.Name(id="ctypes"), attr=attr) if attr not in (allowed or ()):
                found.add(attr)
            case ast.Attribute(attr=attr) if attr in RAW_NAMES:
                found.add(attr)
    return found


def test_only_one_module_can_reach_memory_by_its_address(suspects):
    assert suspects.keys() >= {MEMORY, *CTYPES_USERS}
    assert {name: found for name, nodes in suspects.items() if (found := violations(name, nodes))} == {}
    assert len((SRC / MEMORY).read_text().splitlines()) <= MAX_RAW_MEMORY_LINES


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("wasm/runtime/fiber.py", "import ctypes"),
        ("wasm/runtime/fiber.py", "from wetware.wasm.unsafe import capi"),
        ("wasm/runtime/fiber.py", "from wetware.wasm.unsafe.memory import read_native"),
        ("wasm/runtime/fiber.py", "region._point_at(1, 2, 3)"),
        ("host/heap.py", "from ctypes import c_int"),
        ("host/heap.py", "import ctypes as c"),
        ("host/heap.py", "ctypes.cast(1, 2)"),
        ("host/heap.py", "ctypes.c_int.from_address(1)"),
        ("wasm/unsafe/capi.py", "ctypes.string_at(1, 2)"),
    ],
)
def test_rule_notices_raw_access(name, text):
    assert violations(name, ast.walk(ast.parse(text)))


def test_every_function_that_uses_an_address_says_why_that_is_safe():
    def is_unsafe(node):
        match node:
            case ast.Call(func=ast.Name(id=name)):
                return name in ("read_native", "write_native") or name.startswith(
                    ("_write_", "_read_request", "_mem", "_mu", "_mm", "_mp")
                )
            case ast.Subscript(value=ast.Name(id="_ADDRESS_SPACE")):
                return True
            case ast.Call(func=ast.Attribute(value=ast.Name(id="capi"), attr=name)):
                return isinstance(getattr(capi, name), ctypes._CFuncPtr)
        return False

    silent = []
    for path in UNSAFE.glob("*.py"):
        lines = path.read_text().splitlines()
        for node in ast.walk(ast.parse("\n".join(lines))):
            if isinstance(node, ast.FunctionDef) and any(map(is_unsafe, ast.walk(node))):
                text = "\n".join(lines[node.lineno - 1 : node.end_lineno])
                silent += [] if "SAFETY:" in text else [f"{path.name}: {node.name}"]
    assert silent == []


# The wheel has no headers, but `wasmtime._bindings` is generated from the headers of its library.
def offsets_in(layout):
    """Return the offset of each field of a `struct.Struct` whose fields have no counts."""
    text = layout.format
    return [struct.calcsize(text[:at]) for at, letter in enumerate(text) if letter in "QB"]


@pytest.mark.parametrize(
    ("layout", "name", "fields"),
    [
        (capi.VECTOR, "wasm_byte_vec_t", "size data"),
        (capi.VECTOR, "wasmtime_component_vallist", "size data"),
        (capi.CONTINUATION, "wasmtime_async_continuation_t", "callback env finalizer"),
        (capi.CREATOR, "wasmtime_memory_creator", "env new_memory finalizer"),
        (capi.CREATOR, "wasmtime_stack_creator", "env new_stack finalizer"),
        (capi.LINEAR_MEMORY, "wasmtime_linear_memory", "env get_memory grow_memory finalizer"),
        (capi.STACK_MEMORY, "wasmtime_stack_memory", "env get_stack_memory finalizer"),
        (
            capi.MEMORY_REQUEST,
            "wasmtime_memory_request",
            "minimum reserved_size_in_bytes guard_size_in_bytes kind",
        ),
    ],
)
def test_structure_layouts_match_the_installed_wasmtime(layout, name, fields):
    structure = getattr(declared, name)
    assert offsets_in(layout) == [getattr(structure, field).offset for field in fields.split()]
    assert -(-layout.size // 8) * 8 == ctypes.sizeof(structure)


def test_sizes_and_payload_offsets_match_the_installed_wasmtime():
    sizes = {
        "wasmtime_val": capi.VAL_SIZE,
        "wasmtime_extern": capi.EXTERN_SIZE,
        "wasmtime_instance": capi.INSTANCE_SIZE,
        "wasmtime_component_instance": capi.INSTANCE_SIZE,
        "wasmtime_component_val": capi.COMPONENT_VAL_SIZE,
        "wasmtime_component_valtype_t": capi.COMPONENT_VALTYPE_SIZE,
        "wasmtime_component_item_t": capi.COMPONENT_ITEM_SIZE,
        "wasmtime_component_valrecord_entry": capi.COMPONENT_VECTORS["record"][1],
        "wasm_byte_vec_t": capi.COMPONENT_VECTORS["flags"][1],
    }
    assert sizes == {name: ctypes.sizeof(getattr(declared, name)) for name in sizes}
    assert ctypes.sizeof(declared.wasmtime_component_func) <= capi.COMPONENT_FUNC_SIZE
    for name in ("val", "extern", "component_val", "component_valtype_t", "component_item_t"):
        structure = getattr(declared, f"wasmtime_{name}")
        assert (structure.kind.offset, structure.kind.size, structure.of.offset) == (
            0,
            1,
            capi.PAYLOAD_OFFSET,
        )
    variant, result = declared.wasmtime_component_valvariant_t, declared.wasmtime_component_valresult_t
    assert (variant.discriminant.offset, variant.val.offset, result.is_ok.offset, result.val.offset) == (
        0,
        16,
        0,
        8,
    )
    assert declared.wasmtime_component_valrecord_entry.val.offset == capi.VECTOR.size


def test_kinds_match_the_installed_wasmtime():
    from wasmtime import _ffi
    from wasmtime.component import _types

    def number(name):
        found = next(getattr(module, name) for module in (_ffi, _types) if hasattr(module, name))
        return getattr(found, "value", found)

    for prefix, kinds in (("", capi.COMPONENT_VALUE_KINDS), ("VALTYPE_", capi.COMPONENT_TYPE_KINDS)):
        assert [number(f"WASMTIME_COMPONENT_{prefix}{kind.upper()}") for kind in kinds] == [
            *range(len(kinds))
        ]
    ours = {
        **{f"EXTERN_{kind}": getattr(capi, f"EXTERN_{kind}") for kind in ("FUNC", "MEMORY")},
        "I32": capi.KIND_I32,
        "I64": capi.KIND_I64,
        "COMPONENT_ITEM_COMPONENT_INSTANCE": capi.COMPONENT_ITEM_INSTANCE,
        "COMPONENT_ITEM_COMPONENT_FUNC": capi.COMPONENT_ITEM_FUNC,
        "COMPONENT_ITEM_RESOURCE": capi.COMPONENT_ITEM_RESOURCE,
    }
    assert ours == {name: number(f"WASMTIME_{name}") for name in ours}


def shape_of(function):
    """Return the size of a C function's result and of each of its parameters."""
    kinds = (
        (function._restype_, *function._argtypes_)
        if isinstance(function, type)
        else (function.restype, *function.argtypes)
    )
    return [0 if kind is None else ctypes.sizeof(kind) for kind in kinds]


def test_function_types_match_the_installed_wasmtime():
    libraries = vars(capi._library_holding_gil) | vars(capi._library_releasing_gil)
    ours = {name: shape_of(function) for name, function in libraries.items() if name[0] != "_"}
    assert len(ours) > 100
    theirs = {name: shape_of(getattr(declared, f"_{name}")) for name in ours}
    theirs["wasmtime_context_epoch_deadline_async_yield_and_update"][0] = 0  # see `capi.py`
    assert ours == theirs


@pytest.mark.parametrize(
    ("ours", "name"),
    [
        (capi.ASYNC_CALLBACK, "wasmtime_func_async_callback_t"),
        (capi.COMPONENT_CALLBACK, "wasmtime_component_func_async_callback_t"),
        (capi.COMPONENT_SYNC_CALLBACK, "wasmtime_component_func_callback_t"),
        (capi.NEW_MEMORY_CALLBACK, "wasmtime_new_memory_callback_t"),
        (capi.GET_MEMORY_CALLBACK, "wasmtime_memory_get_callback_t"),
        (capi.GROW_MEMORY_CALLBACK, "wasmtime_memory_grow_callback_t"),
        (capi.NEW_STACK_CALLBACK, "wasmtime_new_stack_memory_callback_t"),
        (capi.GET_STACK_CALLBACK, "wasmtime_stack_memory_get_callback_t"),
    ],
)
def test_callback_types_match_the_installed_wasmtime(ours, name):
    assert shape_of(ours) == shape_of(getattr(declared, name))


# --- AUDITING.md ---
def test_list_of_trusted_code_names_existing_files_and_all_unsafe_ones():
    cells = " ".join(cell for _, cell in audit_lists.table("Trusted code"))
    listed = {SRC / "wasm" / name for name in re.findall(r"`(.+?)`", cells)}
    assert [path for path in listed if not path.is_file()] == []
    assert set(UNSAFE.glob("*.py")) - listed == {UNSAFE / "__init__.py"}
