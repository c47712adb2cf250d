"""Runs a snippet's `!` lines, and its pip commands however it starts them.

pip is a process like any other if the real one can run. Otherwise, a line that has only pip commands runs the
built-in pip in the session's own process, which needs no shell or subprocess.
"""

from __future__ import annotations

import contextlib
import importlib
import io
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from itertools import groupby
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.installation import SNIPPET_VARIABLE, real_pip_folder
from wetware.guest.processes import spawning

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

__all__ = ["install_ahead", "run", "start_pip", "system"]

_PIP_PATTERN: Final = re.compile(
    r"(sudo )?((((\S*/)?python[\d.]*|None|) )?(-[uIsE] )*-m |uv |\S*/)?pip[\d.]* "
)
"""The words before pip's arguments."""
_IGNORED_PATTERN: Final = re.compile(
    r"""(?m)(?P<quoted>'[^']*'|"(\\.|[^"\\])*")|(^|[ \t])#.*|\\\n"""
    r"|\s[12&]?>\s*(/dev/null|&[12])|\|\s*(tail|head)\b[-\w ]*"
)
"""Comments, and the ways to shorten pip's output, which is short and explains a refusal. Quotes stay."""
_SEPARATOR_CHARACTERS: Final = ";&|\n"
_SHELL_WORD_PATTERN: Final = re.compile(r"\d?[<>]|.*[$`]")
"""A redirection or a substitution. `pip install name>=1` means a version, although a shell would redirect."""
_VERSION_BOUND_PATTERN: Final = re.compile(r"[\w\]][<>]=?\d")
_QUOTED_PATTERN: Final = re.compile(r"'[^']*'|\"[^\"$`]*\"")


def _split(line: str) -> list[tuple[str, list[str]]]:
    """Return the words of each command in a line, with the operator before it."""
    line = _IGNORED_PATTERN.sub(lambda found: found["quoted"] or " ", line)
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


def _pip_arguments(words: list[str]) -> list[str]:
    found = _PIP_PATTERN.match(" ".join([*words, ""]))
    return words[found[0].count(" ") :] if found else []


def _is_only_pip(parts: list[tuple[str, list[str]]], path: str | None = None) -> bool:
    """Return whether each command is pip, and installs for the session's own Python."""
    return all(
        _PIP_PATTERN.match(" ".join([*words, ""]))
        and not _is_in_venv(words[words[0] == "sudo"], path)
        and not any(map(_SHELL_WORD_PATTERN.match, words))
        for _, words in parts
    )


def _is_in_venv(command: str, path: str | None) -> bool:
    command = shutil.which(command, path=path) or command
    if command.startswith("/"):
        return (Path(command).parent.parent / "pyvenv.cfg").exists()
    return "/" in command


def install_ahead(_command: str, _directory: str = ".") -> None:
    """Do nothing. Hosts call this before a command, because an older interpreter's pip needs it."""


def _run_pip(parts: list[tuple[str, list[str]]]) -> tuple[int, str, str]:
    """Run pip commands. Return the exit code, the output and the errors."""
    code, output, errors = 0, "", ""
    for operator, words in parts:
        if operator != ("&&" if code else "||"):
            code, text = importlib.import_module("wetware.guest.pip_command").run(_pip_arguments(words))
            text += "\n" if text and not text.endswith("\n") else ""
            output, errors = (output, errors + text) if code else (output + text, errors)
    return code, output, errors


def system(line: str) -> int:
    """Run a shell line, and return a wait status, like `os.system`."""
    if not _is_only_pip(_split(line)):
        return spawning.system(line)
    return -code if (code := run(line)) < 0 else code << 8


def run(line: str) -> int:
    """Run a notebook's shell line, and return its exit code. Raises `OSError` if it needs a missing shell."""
    if _is_only_pip(parts := _split(line)) and real_pip_folder() is None:
        code, text, complaints = _run_pip(parts)
        sys.stdout.write(text)
        sys.stderr.write(complaints)
        return code
    words = ["/bin/bash", "-c", line]
    if shutil.which(words[0]) is None and not set(_QUOTED_PATTERN.sub("", line.strip())) & set(
        ";&|<>$`*?(\n"
    ):
        words = parts[0][1]  # `python` needs no shell
    with contextlib.ExitStack() as copies:
        output = _destination(sys.stdout, sys.__stdout__, copies)
        errors = output if sys.stderr is sys.stdout else _destination(sys.stderr, sys.__stderr__, copies)
        try:
            process = subprocess.Popen(words, stdout=output, stderr=errors)  # noqa: S603 - the purpose
        except OSError as error:
            vars(error)["refused_commands"] = [words for _, words in parts]  # for the hint
            raise
        try:
            return process.wait()
        except BaseException:  # an interrupt must end the whole pipeline
            spawning.kill_job(process.pid)
            process.wait()
            raise


def _destination(stream: IO[str], original: IO[str] | None, copies: contextlib.ExitStack) -> IO[bytes] | None:
    """Return a file that `copies` copies to a replaced stream, or None if the child can inherit it."""
    stream.flush()
    if stream is original:
        return None
    file = copies.enter_context(tempfile.TemporaryFile())  # noqa: SIM115 - `copies` closes it
    copies.callback(lambda: stream.write(file.read().decode(errors="replace")))
    copies.callback(file.seek, 0)
    return file


def start_pip(
    process: object, options: Mapping[str, Any], start: Callable[..., object], *, needs_process: bool
) -> bool:
    """Start a new `Popen` that has only pip commands, or else return False.

    Args:
        process: The object. After the built-in pip, it is left as if its process had ended.
        options: The arguments of `Popen`.
        start: Starts a real process with such arguments.
        needs_process: Whether the built-in pip cannot stand in for one.
    """
    command = options["args"]
    listed = [command] if isinstance(command, str | bytes | os.PathLike) else command
    words = [os.fsdecode(word or "") for word in listed]
    has_shell = bool(options.get("shell"))
    if words[:1] in (["bash"], ["sh"], ["/bin/bash"], ["/bin/sh"]) and words[1:2] in (["-c"], ["-lc"]):
        words, has_shell = words[2:3], True
    line = words[0] if len(words) == 1 else ""
    parts = _split(line) if line else [("", words)]
    env = os.environ if options.get("env") is None else options["env"]
    if not _is_only_pip(parts, path := os.pathsep.join(os.get_exec_path(env))):
        return False
    if real_pip_folder() is not None:
        changed: dict[str, object] = {"env": {**env, SNIPPET_VARIABLE: "1"}}
        has_bound = _VERSION_BOUND_PATTERN.search(_QUOTED_PATTERN.sub("", line))
        programs = (word for _, each in parts for word in each[: 2 if each[0] == "sudo" else 1])
        is_missing = not all(shutil.which(each, path=path) for each in programs)  # as in `uv pip`
        if has_bound or is_missing or has_shell != bool(line):
            plain = (
                f"{operator or ';'} {shlex.join(['pip', *_pip_arguments(each)])}" for operator, each in parts
            )
            changed |= {"args": " ".join(plain).removeprefix(";"), "shell": True, "executable": None}
        with contextlib.suppress(OSError):  # subprocesses are turned off
            start(**{**options, **changed})
            return True
    if needs_process:
        return False
    directory = os.fsdecode(options.get("cwd") or ".")
    with contextlib.chdir(directory):
        code, output, errors = _run_pip(parts)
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
    return True
