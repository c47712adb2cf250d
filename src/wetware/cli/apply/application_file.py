"""Reads an application file. Its keys are the arguments of the Python API, or the commands' options.

Tests: `tests/cli/test_cli_apply.py`.
"""

from __future__ import annotations

import contextlib
import re
from dataclasses import dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from wetware.admin.command_error import CommandError, ExitCode
from wetware.base.text import NotTextError, decode_text, parse_toml
from wetware.cli.apply.key_lines import KeyPath, key_lines
from wetware.cli.work import actor_class, function, job, service
from wetware.cli.work.options import read_input
from wetware.durable_actors.written_grant import parse_actor_grant
from wetware.errors import LocalError
from wetware.spawn.options import OPTIONS, Kind, accepted_by, check_values
from wetware.wasm.compiling.runnable import SPIN_ADVICE
from wetware.work.core.functions import FUNCTIONS_QUEUE
from wetware.work.ownership import KINDS, Part

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

__all__ = ["COMMANDS", "OPTION_KINDS", "OTHER_KEYS", "ApplicationFile", "Declaration", "options_by_key"]


def _key_of(flag: str) -> str:
    return flag.removeprefix("--").replace("-", "_")


COMMANDS: Final = {
    "queue": job.use,
    "function": function.register,
    "schedule": job.schedule,
    "service": service.run,
    "actor": actor_class.register,
}
OPTION_KINDS: Final = {
    "queue": Kind.QUEUE,
    "function": Kind.FUNCTION,
    "service": Kind.SERVICE,
    "actor": Kind.DURABLE_ACTOR,
}
OTHER_KEYS: Final = {
    "queue": ("program", "schedule", "fetch_packages", *accepted_by(Kind.QUEUE)),
    "function": ("program", "fetch_packages", *accepted_by(Kind.FUNCTION)),
    "schedule": ("item",),
    "service": ("program", "fetch_packages", *accepted_by(Kind.SERVICE)),
    "actor": ("program", *accepted_by(Kind.DURABLE_ACTOR)),
}
_OPTION_OF_ARGUMENT: Final = {
    "fetch_packages": "no_fetch",
    **{
        name: _key_of(row.flag.names.split()[-1])
        for name, row in OPTIONS.items()
        if row.flag and row.flag.is_exclusive
    },
}
"""The settings with two spellings, of which a table may use only one. Other lists and tables are merged."""
_COMMAND_LINE_ONLY: Final = {"name", "remove", "detach", "json", "peer", "ns", "cluster_key", "timeout"}
_NAME_PATTERN: Final = re.compile(r"\w[\w.-]{0,99}")


def options_by_key(kind: str) -> dict[str, click.Option]:
    """Return the options that a table of this kind can set."""
    options = (each for each in COMMANDS[kind].params if isinstance(each, click.Option))
    keyed = {_key_of(each.opts[0]): each for each in options}
    return {key: each for key, each in keyed.items() if key not in _COMMAND_LINE_ONLY}


@dataclass(slots=True)
class Declaration:
    """The table of one part.

    Attributes:
        part: what it declares. A class of durable actors is a service.
        path: its place in the file.
        words: its values as they would be typed on the command line, by key.
        options: the parsed options, as the command would receive them.
        arguments: the values that go to the Python API as they are.
        program: the program's path, relative to the file.
        item: the item of a schedule.
    """

    part: Part
    path: KeyPath
    words: dict[str, list[str]] = field(default_factory=dict)
    options: dict[str, Any] = field(default_factory=dict)
    arguments: dict[str, object] = field(default_factory=dict)
    program: str = ""
    item: object = None

    @property
    def kind(self) -> str:
        """The kind of its table, which is a key of `COMMANDS`."""
        return self.path[-2]

    def path_of_cause(self, message: str) -> KeyPath:
        """Return the key whose value or name an error message mentions, or else the table."""
        by_value = (key for key, words in self.words.items() if any(repr(each) in message for each in words))
        names = re.findall(r"\w+", message.replace("--", "").replace("-", "_"))
        key = next(by_value, None) or next((name for name in names if name in self.words), None)
        return self.path if key is None else (*self.path, key)


class ApplicationFile:
    """A parsed application file. Raises `CommandError` with all problems that need no cluster to be found.

    Attributes:
        name: the name of the application.
        folder: the directory to which its paths are relative.
        secrets: the names in the top-level key `secrets`.
        declarations: its parts, in the order in which they are deployed.
    """

    def __init__(self, file: str) -> None:
        self._file = "stdin" if file == "-" else file
        self._problems: list[tuple[int, str]] = []
        self.folder = Path(file).absolute().parent
        self.secrets: list[str] = []
        self.declarations: list[Declaration] = []
        try:
            text = decode_text(read_input(file), "the file")
            document = parse_toml(text)
        except NotTextError as error:
            raise CommandError(f"{self._file}: {error}", exit_code=ExitCode.USAGE) from None
        if "spin_manifest_version" in document:
            raise CommandError(
                f"{self._file} is a Spin manifest, which wetware does not read; {SPIN_ADVICE}",
                exit_code=ExitCode.USAGE,
            )
        self._lines = key_lines(text)
        self.name: str = document.get("name", "")
        if not isinstance(self.name, str) or not _NAME_PATTERN.fullmatch(self.name):
            self.report(
                ("name",),
                'start the file with a line such as name = "shop": '
                "use 1 to 100 letters, digits, dots, hyphens or underscores",
            )
        with contextlib.chdir(self.folder):  # the options' types open paths
            self._read_document(document)
        self.declarations.sort(key=lambda each: (each.kind != "actor", KINDS.index(each.part.kind)))
        self.raise_problems()

    def report(self, path: KeyPath, problem: str) -> None:
        """Record a problem with a key, for `raise_problems`."""
        with_hyphens = (*path[:-1], path[-1].replace("_", "-"))
        line = self._lines.get(path) or self._lines.get(with_hyphens, 1)
        self._problems.append((line, f"{self._file}, line {line}: {'.'.join(path)}: {problem}"))

    def raise_problems(self) -> None:
        """Raise `CommandError` if any problem was reported."""
        if self._problems:
            raise CommandError(
                "\n".join(text for _, text in sorted(set(self._problems))),
                exit_code=ExitCode.USAGE,
                hint="nothing was changed; docs/reference/application-files.md lists the keys",
            )

    def _read_document(self, document: dict[str, object]) -> None:
        valid = "name", "secrets", "service", "queue", "function", "actor"
        for key, value in self._entries(document, (), valid):
            if key == "secrets":
                if isinstance(value, list) and all(isinstance(each, str) for each in value):
                    self.secrets = value
                else:
                    self.report((key,), 'use a list of names, such as ["mail"]; `ww secret set` sets values')
            elif key != "name":
                self._read_tables(value, (key,))
        tables = {(each.kind, each.part.name) for each in self.declarations}
        for kind, name in tables:
            if kind in ("service", "actor") and ("queue", name) in tables:
                self.report((kind, name), "a queue has the same name: rename one of them")
            if kind == "actor" and ("service", name) in tables:
                self.report((kind, name), "a service has the same name: rename one of them")
            if kind in ("service", "queue", "actor") and name == FUNCTIONS_QUEUE:
                self.report((kind, name), "durable functions use this name: choose another")

    def _entries(
        self, table: dict[str, object], path: KeyPath, valid: Collection[str]
    ) -> Iterator[tuple[str, object]]:
        """Yield the entries that have valid keys, and report the others."""
        for written, value in table.items():
            key = written.replace("-", "_")
            if key != written and key in table:
                self.report((*path, written), f"{key} is set twice: remove one")
            elif key in valid:
                yield key, value
            elif not path and key in ("schedule", "schedules"):
                self.report((written,), "a schedule belongs to a queue: write [queue.QUEUE.schedule.NAME]")
            elif close := get_close_matches(key.lower(), valid, 1):
                self.report((*path, written), f"unknown key; did you mean {close[0]!r}?")
            else:
                self.report((*path, written), f"unknown key; valid keys are {', '.join(sorted(valid))}")

    def _read_tables(self, tables: object, path: KeyPath, queue: str = "") -> None:
        problem = f"expected a named table: write [{'.'.join(path)}.NAME]"
        if not isinstance(tables, dict):
            self.report(path, problem)
            return
        for name, table in tables.items():
            if not isinstance(table, dict):
                self.report((*path, name), problem)
            elif not name or not name.isprintable():
                self.report((*path, name), f"invalid name {name!r}: use printable characters")
            else:
                part = Part("service" if path[-1] == "actor" else path[-1], name, queue)
                self._read_table(Declaration(part, (*path, name)), table)

    def _read_table(self, declared: Declaration, table: dict[str, object]) -> None:
        kind, path = declared.kind, declared.path
        options = options_by_key(kind)
        declared.options = _parse(options.values(), [])
        entries = dict(self._entries(table, path, {*options, *OTHER_KEYS[kind]}))
        for key, value in entries.items():
            try:
                if (other := _OPTION_OF_ARGUMENT.get(key)) in entries:
                    self.report((*path, key), f"{other} sets the same thing: remove one")
                elif key == "schedule":
                    self._read_tables(value, (*path, key), declared.part.name)
                else:
                    _set_value(
                        declared, key, value, options.get("capability" if key == "capabilities" else key)
                    )
            except click.ClickException as error:
                self.report((*path, key), error.message)
            except (ValueError, OSError, LocalError) as error:
                self.report((*path, key), str(error))
        if kind == "schedule":
            if ("every" in table) == ("cron" in table):
                self.report(path, "set exactly one of every and cron")
        elif "program" not in table:
            self.report(path, 'the program is missing: add program = "FILE"')
        self.declarations.append(declared)


def _set_value(declared: Declaration, key: str, value: object, option: click.Option | None) -> None:
    if key == "item":
        declared.item, declared.words[key] = value, []
    elif key == "program":
        declared.program = _word(value)
        declared.words[key] = [declared.program]
        file = actor_class.split_class(declared.program)[0] if declared.kind == "actor" else declared.program
        if not file or not Path(file).exists():
            raise ValueError(f"{file!r} does not exist: give a path relative to this file")
    elif key == "args":
        if not isinstance(value, list):
            raise ValueError('use a list, such as ["--port", "80"]')
        declared.words[key] = [_word(each) for each in value]
    elif (key == "fetch_packages" or (option and option.is_flag)) and not isinstance(value, bool):
        raise ValueError(f"invalid value {value!r}: use true or false, without quotes")
    elif key == "fetch_packages":
        declared.options["no_fetch"] = not value
    elif option is None:
        check_values({key: value})
        declared.arguments[key], declared.words[key] = value, []
    elif option.is_flag:
        declared.words[key] = []
        declared.options |= _parse([option], option.opts[:1] if value else option.secondary_opts[:1])
    else:
        if option.name == "capability" and isinstance(value, dict):
            value = _take_actor_tables(declared, value)
        if option.multiple and isinstance(value, dict):
            for name in value:
                if "=" in name:  # the option would split the name there
                    raise ValueError(f"invalid name {name!r:.60}: use a name without '='")
            value = [f"{name}={_word(each)}" for name, each in value.items()]
        values = value if option.multiple and isinstance(value, list) else [value]
        words = declared.words[key] = [_word(each) for each in values]
        declared.options |= _parse([option], [f"{option.opts[0]}={word}" for word in words])


def _take_actor_tables(declared: Declaration, granted: dict[str, object]) -> dict[str, object]:
    """Move the capabilities that are tables to the arguments, as no option spells them. Return the rest."""
    if tables := {name: parse_actor_grant(each) for name, each in granted.items() if isinstance(each, dict)}:
        declared.arguments["capabilities"] = tables
    return {name: each for name, each in granted.items() if name not in tables}


def _word(value: object) -> str:
    if type(value) not in (str, int, float):
        kind = {dict: "a table", list: "a list", bool: "true or false"}.get(type(value), "a date or time")
        raise ValueError(f"expected text in quotes or a number, not {kind}")
    return str(value)


def _parse(options: Collection[click.Option], words: list[str]) -> dict[str, object]:
    with click.Command(None, params=[*options], add_help_option=False).make_context(None, words) as context:
        return context.params
