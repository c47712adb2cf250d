"""Parses the arguments of the `python` command."""

from __future__ import annotations

import sys
from dataclasses import dataclass, field
from typing import Final, NoReturn

__all__ = ["CommandLine", "fail", "parse"]

_USAGE: Final = "usage: python [option] ... [-c cmd | -m mod | file | -] [arg] ..."
_FLAGS: Final = "bBdEiIOPqRsStuvVxh?"
_LONG_FLAGS: Final = {"--version": "-V", "--help": "-h"}
_HELP: Final = """\
-c cmd : program passed in as string
-m mod : run library module as a script
-E     : ignore PYTHON* environment variables (such as PYTHONPATH)
-i     : read statements from stdin after running the script
-I     : isolate Python from the user's environment (implies -E and -P)
-O     : remove assert statements; -OO also removes docstrings
-P     : do not prepend the script's folder to sys.path
-S     : do not use site-packages or sitecustomize
-u     : force the stdout and stderr streams to be unbuffered
-V     : print the Python version number and exit
-W arg : warning control
-x     : skip the first line of the script
-X opt : set an entry of sys._xoptions; -X dev shows all warnings and debugs asyncio
-b, -B, -d, -q, -R, -s and -v have no effect."""


@dataclass
class CommandLine:
    """What to run, and how.

    Attributes:
        flags: The letters of the options without a value.
        values: The values of `-c`, `-m`, `-W` and `-X`, by letter.
        arguments: The words after the options. Without `-c` or `-m`, the first one is the script.
    """

    flags: str = ""
    values: dict[str, list[str]] = field(default_factory=dict)
    arguments: list[str] = field(default_factory=list)


def fail(message: str) -> NoReturn:
    """Exit with the code for a wrong command line."""
    print(message, file=sys.stderr)  # noqa: T201 - this is a command
    raise SystemExit(2)


def parse(words: list[str]) -> CommandLine:
    """Parse the words after the command's name. Exits after `--help`, `--version` or a mistake."""
    line = CommandLine(arguments=(rest := words[:]))
    while rest and rest[0].startswith("-") and rest[0] != "-" and not line.values.keys() & "cm":
        if (word := rest.pop(0)) == "--":
            break
        letters = iter(_LONG_FLAGS.get(word, word)[1:])
        for letter in letters:
            if letter in _FLAGS:
                line.flags += "IEPs" if letter == "I" else letter
            elif letter not in "cmWX":
                fail(f"Unknown option: {word if letter == '-' else f'-{letter}'}\n{_USAGE}")
            elif (value := "".join(letters)) or rest:
                line.values.setdefault(letter, []).append(value or rest.pop(0))
            else:
                fail(f"Argument expected for the -{letter} option\n{_USAGE}")
    if set(line.flags) & set("h?V"):
        version = sys.version if line.flags.count("V") > 1 else sys.version.split()[0]
        print(f"Python {version}" if "V" in line.flags else f"{_USAGE}\n{_HELP}")  # noqa: T201 - as above
        raise SystemExit(0)
    return line
