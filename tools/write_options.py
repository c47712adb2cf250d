"""Writes the files that derive from the table of options (`src/wetware/spawn/options.py`).

Editors and type checkers read only source text, so they need each parameter spelled out.
`python3 make.py options` runs this script, and `tests/spawn/test_options.py` fails if a file is out of date.
"""

import ast
import functools
import inspect
import re
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from wetware.spawn import options
from wetware.spawn.option_rows import Option
from wetware.spawn.options import OPTIONS, Kind, Options, accepted_by

ROOT: Final = Path(__file__).parents[1]
REFERENCE: Final = ROOT / "docs/reference/options.md"
NOTICE: Final = "`python3 make.py options` writes this from `spawn/options.py`. Do not edit it."
WIDTH: Final = 110
DOTTED: Final = re.compile(r"\b(wetware(?:\.\w+)+)\.(\w+)")
STORED_WORK: Final = Kind.SOURCE_WORK | Kind.SERVICE

CLASSES: Final = {
    "spawn.spec": {
        "CommonSpec": (Kind.LIVE & ~Kind.SANDBOX, "", "every spawn, run and interpreter"),
        "SpawnSpec": (Kind.SPAWNS, "CommonSpec", "every spawn"),
        "ActorSpec": (Kind.ACTORS, "", "every `actor`, beside those of `spawn`"),
        "HostActorSpec": (Kind.ACTOR, "ActorSpec", "`actor` outside a guest"),
        "ChildSpec": (Kind.GUEST_SPAWN, "SpawnSpec", "`Host.spawn`"),
        "ChildActorSpec": (Kind(0), "ChildSpec ActorSpec", "`Host.actor`"),
    },
    "services.host_spec": {"HostSpec": (Kind.ON_HOST & ~Kind.SANDBOX, "", "a `Node` or `RemoteNode`")},
    "host.specs": {
        "NodeSpawnSpec": (Kind.SPAWN, "SpawnSpec HostSpec", "`Node.spawn`"),
        "NodeActorSpec": (Kind(0), "NodeSpawnSpec HostActorSpec", "`Node.actor`"),
    },
    "client.specs": {
        "RemoteSpawnSpec": (Kind.REMOTE_SPAWN, "SpawnSpec HostSpec", "`RemoteNode.spawn`"),
        "RemoteActorSpec": (Kind(0), "RemoteSpawnSpec HostActorSpec", "`RemoteNode.actor`"),
    },
    "sandbox.specs": {
        "SandboxSpec": (Kind.SNIPPETS & ~Kind.SANDBOX, "CommonSpec HostSpec", "runs and interpreters"),
        "RunSpec": (Kind.RUN, "SandboxSpec", "a run"),
        "InterpreterSpec": (Kind.INTERPRETER | Kind.AGENT, "SandboxSpec", "an interpreter"),
        "SessionSpec": (Kind.AGENT, "InterpreterSpec", "an agent's session"),
    },
    "work.specs": {
        "CommonWorkSpec": (STORED_WORK, "", "jobs, services and durable functions"),
        "SourceWorkSpec": (Kind.SOURCE_WORK, "CommonWorkSpec", "work that runs Python source"),
        "JobSpec": (Kind.QUEUE, "SourceWorkSpec", "each job"),
        "FunctionSpec": (Kind.FUNCTION, "SourceWorkSpec", "a durable function"),
        "ServiceSpec": (Kind.SERVICE, "CommonWorkSpec", "each replica"),
        "ActorClassSpec": (Kind.DURABLE_ACTOR, "", "a class of durable actors"),
    },
    "api.sandbox_options": {"SandboxOptions": (Kind.SANDBOX, "InterpreterSpec", "a `Sandbox`")},
}
"""The `TypedDict`s by module: the kinds that share each, its bases, and what takes it."""

CONSTRUCTOR: Final = '''
class SandboxConstructor:
    """The constructor of `Sandbox` and `AsyncSandbox`."""

    def __init__(self, *, {parameters}, **options: Never) -> None:
        """Create a sandbox.

        Args:
{docs}
            **options: Any other argument raises an error that names the right one.
        """
        passed, defaults = locals(), SandboxConstructor.__init__.__kwdefaults__ or {{}}
        given = {{key: passed[key] for key, default in defaults.items() if passed[key] is not default}}
        self._create(given | options)

    def _create(self, given: Mapping[str, object]) -> None:
        raise NotImplementedError
'''


def type_of(name: str, row: Option) -> str:
    """Return the annotation that callers see."""
    return str(row.typed_as or Options.__annotations__[name])


def documented(rows: dict[str, Option], indent: int) -> str:
    """Return the entries of a docstring's section."""
    wrapper = textwrap.TextWrapper(WIDTH, " " * indent, " " * (indent + 4), break_on_hyphens=False)
    return "\n".join(wrapper.fill(f"{name}: {row.doc}") for name, row in rows.items())


def shared_rows(kinds: Kind) -> dict[str, Option]:
    """Return the options that all of these kinds accept, with one type and one description."""
    rows = {}
    for name in accepted_by(kinds):
        forms = [OPTIONS[name].as_for(kind) for kind in kinds]
        if kinds in OPTIONS[name].kinds and len({(each.doc, each.typed_as) for each in forms}) == 1:
            rows[name] = forms[0]
    return rows


def class_source(name: str, taken: dict[str, set[str]]) -> str:
    """Return a `TypedDict`, without the options of its bases, or of a class that more kinds share."""
    everything = {each: spec for classes in CLASSES.values() for each, spec in classes.items()}
    kinds, named, subject = everything[name]
    bases = named.split()
    inherited = {option for base in bases for option in taken[base]}
    general = {option for each in taken if kinds in everything[each][0] for option in taken[each]}
    rows = {key: row for key, row in shared_rows(kinds).items() if key not in inherited | general}
    taken[name] = inherited | rows.keys()
    summary = f"The options of {subject}"
    if bases:
        summary += f": those of `{'` and `'.join(bases)}`{', and the following' if rows else ''}"
    attributes = f"\n\n    Attributes:\n{documented(rows, 8)}\n    " if rows else ""
    fields = "".join(f"\n    {key}: {type_of(key, row)}" for key, row in rows.items())
    header = f"class {name}({', '.join(bases) or 'TypedDict'}, total=False):"
    return f'{header}\n    """{summary}.{attributes}"""\n{fields}\n'


def constructor_source() -> str:
    """Return the class that has the parameters of a sandbox."""
    rows = shared_rows(Kind.SANDBOX)
    parameters = [f"{name}: {type_of(name, row)} = {row.default!r}" for name, row in rows.items()]
    return CONSTRUCTOR.format(parameters=", ".join(parameters), docs=documented(rows, 12))


def module_source(module: str, body: str) -> str:
    """Return a module with all imports that it may need. Ruff removes the others."""
    table = [
        each for each in ast.walk(ast.parse(inspect.getsource(options))) if isinstance(each, ast.ImportFrom)
    ]
    types = {ast.unparse(each) for each in table if each.module not in ("__future__", "typing")}
    types |= {f"from {at} import {name}" for at, name in DOTTED.findall(body)}
    types.add("from wetware.spawn.options import CallIn, Dirs, IsolationMode")
    bases = [f"from wetware.{at} import {', '.join(CLASSES[at])}\n" for at in CLASSES if at != module]
    return (
        f'"""The keyword arguments of functions, for editors and type checkers.\n\n{NOTICE}\n"""\n\n'
        f"{'# ruff: noqa: A002 - `id` is a released name\n' * ('    id: ' in body)}"
        "from __future__ import annotations\n\n"
        "from typing import TYPE_CHECKING, Literal, Never, TypedDict\n\n"
        f"{''.join(bases)}\nif TYPE_CHECKING:\n{''.join(f'    {each}\n' for each in sorted(types))}\n"
        + DOTTED.sub(r"\2", body)
    )


def tidied(source: str, path: Path) -> str:
    """Return source code as the project's linter and formatter leave it."""
    for command in (["check", "--fix-only", "--select=F401,I"], ["format"]):
        words = [sys.executable, "-m", "ruff", *command, "--quiet", f"--stdin-filename={path}"]
        source = subprocess.check_output(words, input=source, text=True, cwd=ROOT)  # noqa: S603 - fixed words
    return source


def named(kinds: Kind) -> str:
    """Return the names that the reference has for these kinds. An actor has those of its spawn."""
    if kinds & Kind.SPAWNS:
        kinds &= ~Kind.ACTORS
    others = ~kinds & ~Kind.ACTORS
    if len(others) >= len(kinds):
        return ", ".join(str(kind.name).lower().replace("_", " ") for kind in kinds)
    return f"all but {named(others)}" if others else "all"


def reference_rows() -> Iterator[tuple[str, ...]]:
    """Yield the rows of the reference's table."""
    yield "option", "value", "accepted by", "flags of stored work"
    yield ("---",) * 4
    for name in accepted_by(functools.reduce(Kind.__or__, Kind)):
        row = OPTIONS[name]
        defaults = [(kinds, form.default) for kinds, form in row.forms.items() if form.default is not None]
        value = "; ".join(
            [row.check.expected, *(f"{each!r} by default for {named(at)}" for at, each in defaults)]
        )
        flags = ", ".join(f"`{each}`" for each in row.flag.names.split()) if row.flag else ""
        yield f"`{name}`", value, named(row.kinds), flags


def generated_files() -> dict[Path, str]:
    """Return the content that each derived file must have."""
    files, taken = {}, dict[str, set[str]]()
    for module, classes in CLASSES.items():
        path = ROOT / "src/wetware" / f"{module.replace('.', '/')}.py"
        body = "\n\n".join(class_source(name, taken) for name in classes)
        body += constructor_source() if "SandboxOptions" in classes else ""
        files[path] = tidied(module_source(module, body), path)
    table = "".join(f"| {' | '.join(row)} |\n".replace("|  |", "| |") for row in reference_rows())
    before, _, after = re.split(r"(?m)^(\| option \|(?:.*\|\n)+)", REFERENCE.read_text(encoding="utf-8"))
    return files | {REFERENCE: before + table + after}


if __name__ == "__main__":
    for file, content in generated_files().items():
        file.write_text(content, encoding="utf-8")
