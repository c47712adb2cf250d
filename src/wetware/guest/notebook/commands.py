"""Runs the commands of `!` lines, `subprocess` and `os.system`: pip works, and any other is refused."""

from __future__ import annotations

import errno
import importlib
import inspect
import io
import os
import re
import shlex
import subprocess
import sys
from itertools import groupby
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["complete_process", "run", "system"]

_PIP_PATTERN: Final = re.compile(
    r"(sudo )?((((\S*/)?python[\d.]*|None|) )?(-[uIsE] )*-m |uv |\S*/)?pip[\d.]* "
)
"""The words before pip's arguments. `sys.executable` may be empty or None in a guest."""
_OUTPUT_FILTER_PATTERN: Final = re.compile(r"\s[12&]?>\s*(/dev/null|&[12])|\|\s*(tail|head)\b[-\w ]*")
"""The ways to shorten pip's output. They are ignored: it is short, and explains a refusal."""
_SEPARATOR_CHARACTERS: Final = ";&|\n"


def _split(line: str) -> list[tuple[str, list[str]]]:
    """Return the words of each command in a line, with the operator before it."""
    line = re.sub(r"(?m)(^|[ \t])#.*|\\\n", " ", _OUTPUT_FILTER_PATTERN.sub("", line))
    lexer = shlex.shlex(line, posix=True, punctuation_chars=_SEPARATOR_CHARACTERS)
    lexer.whitespace, lexer.commenters, lexer.whitespace_split = " \t\r", "", True
    try:
        words = list(lexer)
    except ValueError:  # an unclosed quote
        words = line.split()
    found, operator = [], ""
    for is_operator, group in groupby(
        words, lambda word: bool(word) and not word.strip(_SEPARATOR_CHARACTERS)
    ):
        if is_operator:
            operator = "".join(group).strip()
        else:
            found.append((operator, list(group)))
    return found


def _pip_arguments(words: list[str]) -> list[str] | None:
    found = _PIP_PATTERN.match(" ".join([*words, ""]))
    return None if found is None else words[found[0].count(" ") :]


def run(command: str | list[str]) -> tuple[int, str, str]:
    """Run a shell line or a list of words. Return the exit code, the output and the errors.

    Raises `OSError`, before anything has run, unless all commands are pip.
    """
    parts = _split(command) if isinstance(command, str) else [("", command)]
    if others := [words for _, words in parts if _pip_arguments(words) is None]:
        name = "".join(others[0][:1])
        error = OSError(
            errno.ENOTSUP, f"cannot run {name or 'python'!r}: there are no subprocesses and no shell"
        )
        vars(error)["refused_commands"] = others  # for the hint
        raise error
    code, output, errors = 0, "", ""
    for operator, words in parts:
        if operator != ("&&" if code else "||"):
            code, text = importlib.import_module("wetware.guest.pip_command").run(_pip_arguments(words))
            text += "\n" if text and not text.endswith("\n") else ""
            output, errors = (output, errors + text) if code else (output + text, errors)
    return code, output, errors


def system(command: str | bytes) -> int:
    """Run a shell line, print its output, and return a wait status, like `os.system`."""
    code, output, errors = run(os.fsdecode(command))
    sys.stdout.write(output)
    sys.stderr.write(errors)
    return code << 8


def complete_process(original: Callable[..., None], process: object, *given: object, **named: object) -> None:
    """Run the command of a new `Popen`, and leave the object as if its process had ended.

    `original` is the real `Popen.__init__`, and the other arguments are its own.
    """
    options = inspect.signature(original).bind(process, *given, **named).arguments
    command = options["args"]
    listed = [command] if isinstance(command, str | bytes | os.PathLike) else command
    words = [os.fsdecode(word or "") for word in listed]
    if words[:1] in (["bash"], ["sh"], ["/bin/bash"], ["/bin/sh"]) and words[1:2] in (["-c"], ["-lc"]):
        words = words[2:3]
    # An empty word is `sys.executable`. As a shell line, it would succeed without running anything.
    code, output, errors = run(words[0] if len(words) == 1 and words[0] else words)
    if options.get("stderr") == subprocess.STDOUT:
        output, errors = output + errors, ""
    is_text = any(map(options.get, ("text", "universal_newlines", "encoding", "errors")))
    pipes: dict[str, io.StringIO | io.BytesIO | None] = dict.fromkeys(("stdin", "stdout", "stderr"))
    for name, text in zip(pipes, ("", output, errors), strict=True):
        target = options.get(name)
        if target == subprocess.PIPE:
            pipes[name] = io.StringIO(text) if is_text else io.BytesIO(text.encode())
        elif text and (target is None or (code and target == subprocess.DEVNULL)):  # never hide a refusal
            getattr(sys, name).write(text)
        elif text and target is not None and target != subprocess.DEVNULL:
            os.write(target if isinstance(target, int) else target.fileno(), text.encode())

    def communicate(*_given: object, **_named: object) -> tuple[str | bytes | None, ...]:
        return tuple(None if pipe is None else pipe.read() for pipe in (pipes["stdout"], pipes["stderr"]))

    vars(process).update(pipes, args=command, returncode=code, pid=0, communicate=communicate)
