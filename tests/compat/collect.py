"""Collects the interface that a release's user documentation shows, as data.

    python tests/compat/versions.py N tests/compat/collect.py CHECKOUT > tests/compat/interface_vN.json

This finds the names in README.md, the tutorials, guides and reference, `examples/`, `sdk/` and the `ww new`
templates of a checkout (such as `build/versions/3435d6222`, created by `versions.py`), and describes them
using the checkout's own code. `test_interface.py` describes the same names with the current code (`--like`)
in a separate process, and compares. Other names have no compatibility guarantee, even if they are exported.

Install the extra `dev-agents` first, because the documentation shows modules that import a framework.

Signatures use Python syntax without annotations, and `name=` marks an optional parameter: `node, *, args=,
**more`.
"""

import argparse
import ast
import enum
import importlib
import inspect
import json
import re
import sys
import textwrap
import types
from pathlib import Path

FENCE = re.compile(r"^```python.*?\n(.*?)^```$", re.MULTILINE | re.DOTALL)
DOTTED = re.compile(r"(python3? -m )?\b(wetware(?:\.[a-z_0-9]+)*(?:\.[A-Z]\w*)?)")
CLICK_DIRECTIVE = re.compile(r"^\.\. click:: .*$", re.MULTILINE)
"""It tells Sphinx where the commands are defined. Readers never see that module's name."""
LOGGER = re.compile(r'\bgetLogger\(\s*(?:__name__|"(wetware[\w.]*)")\s*\)')
GO_DECLARATION = re.compile(
    r"^(?:func (?:\(\w+ \*?[A-Z]\w*\) )?[A-Z]\w*\(.*?(?= \{$)|type [A-Z]\w* \w+)", re.MULTILINE
)
AUTODOC = re.compile(r"^\.\. auto(class|exception|module):: (\S+)\n((?: +:.*\n)*)", re.MULTILINE)
AUTODOC_OPTION = re.compile(r":([\w-]+):(.*)")
NAMED_LOGGER = re.compile(r"\blogger\s+`(wetware[\w.]*)`")
USER_TEXTS = (
    "README.md",
    *(f"docs/{part}/*.md" for part in ("tutorials", "guides", "reference")),
    "examples/**/*.py",
    "examples/**/*.md",
    "sdk/**/*.md",
    "src/wetware/cli/templates/**/*.txt",
)
WITHOUT_MODULE = {("wetware.raft.core", "ReadMode")}
"""Names that the texts show without their module."""
FORMER_NAMES_PAGE = "docs/reference/renamed.md"
"""It only tells readers of older code what to write instead."""
FORMER_NAMES_MODULE = "wetware.base.renamed"
"""It only implements those names, although the crawler of 0.5.0 imports it."""
FORMER_MEMBERS = {"patience": "wetware.work.", "copies": "wetware.work.", "holds": "wetware.raft.testing"}
"""The names on that page that are still members of classes, each with the start of those classes' modules."""


# --- what is documented ---


def sources(root):
    """Return the user-facing texts, by path."""
    found = {path for pattern in USER_TEXTS for path in root.glob(pattern)} - {root / FORMER_NAMES_PAGE}
    return {path: path.read_text(encoding="utf-8") for path in sorted(found)}


def is_program(path):
    """Return whether a text is Python source."""
    return path.name.endswith((".py", ".py.txt"))


def code_in(texts):
    """Return the programs, the Python blocks and the inline code of the texts, joined."""
    prose = "\n".join(text for path, text in texts.items() if path.suffix == ".md")
    programs = [text for path, text in texts.items() if is_program(path)]
    return "\n".join([*FENCE.findall(prose), *re.findall(r"`[^`\n]+`", prose), *programs])


def names_in_code(code):
    """Return the (module, name) pairs of wetware that a program uses. The name may be empty."""
    tree = ast.parse(code)
    modules, found = {}, set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                if alias.name.split(".")[0] == "wetware":
                    found.add((alias.name, ""))
                    modules[alias.asname or "wetware"] = alias.name if alias.asname else "wetware"
        elif isinstance(node, ast.ImportFrom) and (node.module or "").split(".")[0] == "wetware":
            for alias in node.names:
                found.add((node.module, alias.name))
                modules[alias.asname or alias.name] = f"{node.module}.{alias.name}"
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id in modules:
            found.add((modules[node.value.id], node.attr))
    return found


def mentioned(texts):
    """Return all (module, name) pairs that the texts use or mention.

    The name is empty for a module that is mentioned on its own, and None for one only run by `python -m`.
    """
    found = set(WITHOUT_MODULE)
    for path, text in texts.items():
        if path.suffix == ".md":
            for block in FENCE.findall(text):
                found |= names_in_code(textwrap.dedent(block))
            for run, dotted in DOTTED.findall(CLICK_DIRECTIVE.sub("", text)):
                module, _, last = dotted.rpartition(".")
                is_name = last[:1].isupper() or (module and not is_module(dotted))
                found.add((module, last) if is_name else (dotted, None if run else ""))
        elif is_program(path):
            found |= names_in_code(text)
    return found


def is_module(name):
    """Return whether a dotted name is that of a module. Raises `ImportError` if a dependency is missing."""
    try:
        importlib.import_module(name)
    except ModuleNotFoundError as error:
        if not error.name.startswith("wetware"):
            raise
        return False
    return True


def api_reference(texts):
    """Return the autodoc options of each module and class in the API reference."""
    found = {}
    for kind, dotted, lines in AUTODOC.findall("\n".join(texts.values())):
        options = {name: re.findall(r"\w+", words) for name, words in AUTODOC_OPTION.findall(lines)}
        if kind == "module":
            module = importlib.import_module(dotted)
            found[module] = options
            for name in module.__all__:
                if inspect.isclass(value := getattr(module, name)):
                    found.setdefault(value, {})
        else:
            module, _, name = dotted.rpartition(".")
            found[getattr(importlib.import_module(module), name)] = options
    return found


def documented_names(texts):
    """Return the documented names, by the module path that the texts show.

    A module that is mentioned on its own stands for the exports that the texts name in inline code. If the
    API reference includes the whole module, it stands for all exports.
    """
    reference, wanted = api_reference(texts), {}
    quoted = set(re.findall(r"(?<=[`(])(\w+)[`(.]", code_in(texts)))
    for path, name in mentioned(texts):
        if path == FORMER_NAMES_MODULE or not is_module(path):  # the path can end in a class
            continue
        module, names = importlib.import_module(path), wanted.setdefault(path, set())
        if name == "":
            names.update(
                each for each in getattr(module, "__all__", ()) if module in reference or each in quoted
            )
        elif name and not inspect.ismodule(getattr(module, name, None)):
            names.add(name)
    return {path: sorted(names) for path, names in sorted(wanted.items())}


def is_in_reference(cls, member, options):
    """Return whether autodoc shows a member of a class, given the options of its directive."""
    if member in options.get("exclude-members", ()):
        return False
    if is_record(cls) and member in instance_attributes(cls):
        return True
    if "no-members" in options or "members" in options:
        return member in options.get("members", ())
    if member not in vars(cls) and "inherited-members" not in options:
        return False
    value = inspect.getattr_static(cls, member, None)
    is_code = inspect.isroutine(value) or isinstance(value, property)
    return bool(is_code and inspect.getdoc(getattr(cls, member))) or "undoc-members" in options


def is_record(cls):
    """Return whether a class is a dataclass, a named tuple, a `TypedDict` or an enum."""
    marks = "__dataclass_fields__", "_fields", "__optional_keys__"
    return issubclass(cls, enum.Enum) or any(hasattr(cls, mark) for mark in marks)


def remove_name(members, name):
    """Remove a name from a class's members, and from the keywords of its methods."""
    members.pop(name, None)
    members.update({member: text.replace(f", {name}=", "") for member, text in members.items()})


def remove_undocumented_members(names, texts):
    """Remove the members and constructors that neither the texts nor the API reference show."""
    code, reference = code_in(texts), api_reference(texts)
    used, owners = set(re.findall(r"[.`](\w+)", code)), {}
    for owner, member in re.findall(r"\b(\w{4,})\.(?=(\w+))", code):
        owners.setdefault(member, set()).add(owner)
    for module, described in names.items():
        for name, found in list(described.items()):
            if "missing" in found:  # it appears only in annotations, which are never evaluated
                del described[name]
            elif found["kind"] == "class":
                cls = getattr(importlib.import_module(module), name)
                if not re.search(rf"\b{name}\(", code):
                    found.pop("call", None)  # users receive such objects, but do not create them
                if not re.search(rf"\b{name}\.Server\b", code):
                    found.pop("served by", None)  # users are not expected to implement it
                for former, package in FORMER_MEMBERS.items():
                    if cls.__module__.startswith(package):
                        remove_name(found["members"], former)
                for member in list(found["members"]):
                    if cls in reference:
                        # Many classes share a member's name, so the object must be named after this class.
                        is_shown = any(each.lower() in name.lower() for each in owners.get(member, ()))
                        is_shown |= is_documented(cls, member) or is_in_reference(cls, member, reference[cls])
                    else:
                        is_shown = member in used
                    if not (is_shown or issubclass(cls, enum.Enum)):
                        del found["members"][member]


def remove_hidden_commands(commands, texts):
    """Remove the commands and options that `--help` hides, unless the texts show them."""
    text = "\n".join(texts.values())

    def is_shown(name, described):
        return not described.get("hidden") or re.search(rf"{name}(?![\w-])", text)

    for name, command in list(commands.items()):
        command["options"] = {key: one for key, one in command["options"].items() if is_shown(key, one)}
        if not is_shown(name, command):
            del commands[name]


def record(root):
    """Return the contents of an `interface_v*.json` file, for a checkout whose code this process imports."""
    texts = sources(root)
    found = describe(documented_names(texts), root)
    remove_undocumented_members(found["names"], texts)
    remove_hidden_commands(found["commands"], texts)
    found["loggers"] = sorted(set(NAMED_LOGGER.findall("\n".join(texts.values()))))
    return found


def is_documented(cls, member):
    """Return whether a class's docstring mentions an attribute."""
    return any(re.search(rf"^\s*{member}: ", base.__doc__ or "", re.MULTILINE) for base in cls.__mro__)


# --- descriptions ---


def spread(function, parameters):
    """Replace `**name: Unpack[Type]` with the keys of its `TypedDict`."""
    for parameter in parameters:
        unpacked = re.fullmatch(r"(?:\w+\.)?Unpack\[(\w+)\]", str(parameter.annotation))
        owner = function.__init__ if inspect.isclass(function) else function
        declared = unpacked and inspect.unwrap(owner).__globals__.get(unpacked[1])
        if not declared:
            yield parameter
            continue
        for name in declared.__annotations__:
            default = None if name in declared.__optional_keys__ else parameter.empty
            yield inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=default)


def signature_text(function, *, bound=False):
    """Return a signature in one line, or None if it is unknown."""
    try:
        parameters = list(inspect.signature(function).parameters.values())
    except TypeError, ValueError:
        return None
    words, before = [], None
    for parameter in spread(function, parameters[1:] if bound else parameters):
        kind = parameter.kind
        if before is parameter.POSITIONAL_ONLY and kind is not before:
            words.append("/")
        if kind is parameter.KEYWORD_ONLY and before not in (kind, parameter.VAR_POSITIONAL):
            words.append("*")
        stars = {parameter.VAR_POSITIONAL: "*", parameter.VAR_KEYWORD: "**"}.get(kind, "")
        name = stars + parameter.name
        words.append(name + ("" if parameter.default is parameter.empty else "="))
        before = kind
    if before is inspect.Parameter.POSITIONAL_ONLY:
        words.append("/")
    return ", ".join(words)


def instance_attributes(cls):
    """Return the public attributes that a class annotates, has as slots, documents, or assigns to `self`."""
    found = set()
    for base in cls.__mro__:
        if base.__module__.split(".")[0] != "wetware":
            continue
        found.update(inspect.get_annotations(base))
        slots = base.__dict__.get("__slots__", ())
        found.update((slots,) if isinstance(slots, str) else slots)
        try:
            tree = ast.parse(textwrap.dedent(inspect.getsource(base)))
        except OSError, TypeError, SyntaxError:
            continue
        for node in ast.walk(tree):
            if not isinstance(node, ast.Attribute) or not isinstance(node.ctx, ast.Store):
                continue
            if isinstance(node.value, ast.Name) and node.value.id == "self":
                found.add(node.attr)
    return {name for name in found if not name.startswith("_")}


def describe_member(cls, name):
    """Describe a class member: `method: …`, `async method: …`, `attribute`, `class`, or a number."""
    value = getattr(cls, name)  # first, because generated classes create their members lazily
    raw = inspect.getattr_static(cls, name)
    if isinstance(value, enum.Enum):
        return f"= {value.value}"
    if inspect.isclass(value):
        return "class"
    if not callable(value) or isinstance(raw, property):
        return "attribute"
    plain = inspect.isfunction(raw) and not isinstance(raw, staticmethod)
    text = signature_text(value, bound=plain)
    kind = "async method" if inspect.iscoroutinefunction(value) else "method"
    return kind if text is None else f"{kind}: {text}"


def describe_class(cls):
    """Describe a class: its constructor, its public members, and its family if it is an error."""
    members = dict.fromkeys(instance_attributes(cls), "attribute")
    for name in dir(cls):
        if name.startswith("_") or hasattr(object, name):
            continue
        if issubclass(cls, BaseException) and hasattr(BaseException, name):
            continue
        if issubclass(cls, (int, tuple)) and (hasattr(int, name) or hasattr(tuple, name)):
            continue
        members[name] = describe_member(cls, name)
    found = {"kind": "class", "members": dict(sorted(members.items()))}
    if getattr(cls, "_is_protocol", False):
        found["kind"] = "protocol"  # users implement such classes themselves
    elif not issubclass(cls, enum.Enum):
        found["call"] = signature_text(cls)
    if issubclass(cls, BaseException):
        family = [base.__name__ for base in cls.__mro__ if base.__module__.startswith("wetware")]
        found["caught as"] = family
    server = getattr(cls, "Server", None)
    if inspect.isclass(server):
        methods = sorted(name for name in vars(server) if not name.startswith("_") and name != "METHODS")
        found["served by"] = {name: signature_text(getattr(server, name), bound=True) for name in methods}
    return found


def describe_name(module, name):
    """Describe a name in a module."""
    try:
        value = getattr(importlib.import_module(module), name)
    except Exception as problem:  # noqa: BLE001 - whatever it is, a user's program would end by it
        return {"missing": f"{type(problem).__name__}: {problem}"}
    if inspect.isclass(value):
        found = describe_class(value)
        home = sys.modules.get(value.__module__)
        if value.__module__.startswith("wetware") and "." not in value.__qualname__:
            found["is one"] = getattr(home, value.__name__, value) is value
        return found
    if callable(value) and inspect.isroutine(value):
        kind = "async function" if inspect.iscoroutinefunction(value) else "function"
        return {"kind": kind, "call": signature_text(value)}
    return {"kind": "value"}


def describe_modules(names):
    """Import each module, and return any errors by module name."""
    found = {}
    for name in names:
        try:
            parent, _, last = name.rpartition(".")
            importlib.import_module(name)
            there = not parent or hasattr(sys.modules[parent], last)
            found[name] = "" if there else f"`from {parent} import {last}` does not find it"
        except Exception as problem:  # noqa: BLE001 - as above
            found[name] = f"{type(problem).__name__}: {problem}"
    return found


def stand_in_for_hosts():
    """Stub the interpreter's host modules, so that the guest SDK can be imported outside a guest."""
    for name in ("wit_world", "wit_world.imports", "componentize_py_types", "poll_loop"):
        module = types.ModuleType(name)
        module.__path__ = []
        module.__getattr__ = lambda wanted: (
            _refuse(wanted) if wanted.startswith("__") else type(wanted, (), {})
        )
        sys.modules[name] = module


def _refuse(name):
    raise AttributeError(name)


def describe_options(command, prefix):
    """Describe a command's arguments, and its options under every spelling."""
    options, arguments = {}, []
    for parameter in command.params:
        if parameter.param_type_name == "argument":
            arguments.append(
                {"name": parameter.name, "count": parameter.nargs, "required": parameter.required}
            )
            continue
        shown = {"takes": "nothing" if parameter.is_flag else "a value"}
        if hasattr(parameter.type, "choices") and not parameter.is_flag:
            shown["choices"] = sorted(map(str, parameter.type.choices))
        if parameter.multiple:
            shown["repeatable"] = True
        if parameter.hidden:
            shown["hidden"] = True
        if parameter.required:
            shown["required"] = True
        shown["variable"] = parameter.envvar or f"{prefix}_{parameter.name.upper()}"
        for spelling in [*parameter.opts, *parameter.secondary_opts]:
            options[spelling] = shown
    return {"arguments": arguments, "options": dict(sorted(options.items()))}


def describe_commands(command, words=("ww",), *, is_hidden=False):
    """Describe every `ww` command, by its full name."""
    import click

    prefix = "_".join(words).upper().replace("-", "_")
    is_hidden |= command.hidden
    found = {" ".join(words): describe_options(command, prefix) | ({"hidden": True} if is_hidden else {})}
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            found |= describe_commands(
                command.get_command(context, name), (*words, name), is_hidden=is_hidden
            )
    return found


def describe_exit_codes():
    """Describe the exit codes of `ww`, and each exit reason's wait code, exit status and JSON."""
    from wetware.cli.exit_codes import MEANINGS, ExitCode
    from wetware.process import reasons

    ends = [
        reasons.Exited(7),
        reasons.Exited(256),
        reasons.Killed(),
        reasons.Shutdown(),
        reasons.Linked(2, 3),
    ]
    ends += [
        reasons.Limit("deadline"),
        reasons.Limit("memory"),
        reasons.Trapped("why"),
        reasons.NodeLost("x"),
    ]
    return {
        "ww": {str(code.value): f"{code.name}: {MEANINGS[code]}" for code in ExitCode},
        "ends": [{"wait": end.wait_code, "exit": end.exit_status, "json": end.to_dict()} for end in ends],
    }


def type_text(kind):
    """Return a schema type as text."""
    if kind is None:
        return "group"
    if kind.element is not None:
        return f"list of {type_text(kind.element)}"
    return f"{kind.kind} {kind.type_id:#x}" if kind.type_id else kind.kind


def describe_schemas():
    """Describe all schema nodes by id: field offsets, and the numbers of methods and enumerants."""
    import wetware.schema
    from wetware.capnp.generate.compiler import compile_schemas
    from wetware.capnp.schema.decode import decode_request

    found = {}
    folder = Path(wetware.schema.__file__).parent
    nodes, _ = decode_request(compile_schemas(sorted(folder.glob("*.capnp"))))
    for node in nodes.values():
        inside = {}
        for one in getattr(node, "fields", ()):
            place = f"{one.offset} {type_text(one.type)}"
            inside[one.name] = place if one.tag is None else f"{place}, tag {one.tag}"
        for at, one in enumerate(getattr(node, "enumerants", ())):
            inside[one if isinstance(one, str) else one.name] = str(at)
        for at, one in enumerate(getattr(node, "methods", ())):
            inside[one.name] = f"@{at} ({one.params_id:#x}) -> ({one.results_id:#x})"
        if inside:
            found[f"{node.id:#018x}"] = {"name": node.display_name.rpartition("/")[2], "inside": inside}
    return dict(sorted(found.items()))


def describe_go(root):
    """Return the exported declarations of the Go SDK as source text."""
    found = {}
    for path in sorted((root / "sdk" / "go").glob("*.go")):
        if not path.name.endswith("_test.go"):
            found[path.name] = sorted(GO_DECLARATION.findall(path.read_text(encoding="utf-8")))
    return sorted({line for lines in found.values() for line in lines})


def describe_loggers(root):
    """Return the names of wetware's loggers, by which users configure and filter them."""
    found = set()
    for path in (root / "src" / "wetware").rglob("*.py"):
        module = ".".join(path.relative_to(root / "src").with_suffix("").parts).removesuffix(".__init__")
        found.update(name or module for name in LOGGER.findall(path.read_text(encoding="utf-8")))
    return sorted(found)


def describe(names, root):
    """Describe these names, and all commands, schemas and loggers, of the code that this process imports."""
    from wetware.cli.app import app

    return {
        "names": {
            module: {name: describe_name(module, name) for name in wanted} for module, wanted in names.items()
        },
        "commands": describe_commands(app),
        "exit codes": describe_exit_codes(),
        "schemas": describe_schemas(),
        "go": describe_go(root),
        "loggers": describe_loggers(root),
    }


def readable(value, indent=0):
    """Format JSON with small objects on one line."""
    short = json.dumps(value, ensure_ascii=False)
    if not isinstance(value, (dict, list)) or len(short) + indent < 110:
        return short
    space = " " * (indent + 1)
    if isinstance(value, list):
        lines = [space + readable(one, indent + 1) for one in value]
        return "[\n" + ",\n".join(lines) + f"\n{' ' * indent}]"
    lines = [f"{space}{json.dumps(key)}: {readable(one, indent + 1)}" for key, one in value.items()]
    return "{\n" + ",\n".join(lines) + f"\n{' ' * indent}}}"


def main():
    """Print the documented interface of a checkout, or its description of the names in a record."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("checkout", type=Path)
    parser.add_argument("--like", type=Path, help="describe the names of this record instead")
    options = parser.parse_args()
    root = options.checkout.resolve()
    sys.path.insert(0, str(root / "src"))
    stand_in_for_hosts()
    if options.like:
        names = json.loads(options.like.read_text(encoding="utf-8"))["names"]
        found = {"modules": describe_modules(names), **describe(names, root)}
    else:
        found = record(root)
    print(readable(found))


if __name__ == "__main__":
    main()
