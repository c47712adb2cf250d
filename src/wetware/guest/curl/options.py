"""Parses curl's command line."""

from __future__ import annotations

import re
from enum import IntEnum
from typing import Final

__all__ = ["HELP", "CurlError", "Exit", "Options", "read_file"]

# A letter before a colon is the short form.
_FLAGS: Final = (
    "s:silent S:show-error f:fail fail-with-body i:include I:head v:verbose k:insecure L:location G:get "
    "O:remote-name N:no-buffer g:globoff #:progress-bar no-progress-meter compressed create-dirs path-as-is "
    "retry-connrefused retry-all-errors http1.1 q:disable V:version h:help"
)
_NUMBERS: Final = "m:max-time connect-timeout retry retry-delay retry-max-time max-redirs"
_TEXTS: Final = (
    "X:request H:header d:data data-ascii data-raw data-binary data-urlencode json F:form form-string "
    "T:upload-file b:cookie c:cookie-jar u:user oauth2-bearer A:user-agent e:referer r:range o:output "
    "D:dump-header w:write-out noproxy url"
)
HELP: Final = "Usage: curl [options...] <url>\n" + "".join(
    f" {f'-{short},' if short else '   '} --{name}{value}\n"
    for table, value in ((_TEXTS, " <text>"), (_NUMBERS, " <number>"), (_FLAGS, ""))
    for short, _, name in (each.rpartition(":") for each in table.split())
)
_KNOWN: Final = {
    spelling: (name, table)
    for table in (_FLAGS, _NUMBERS, _TEXTS)
    for short, _, name in (each.rpartition(":") for each in table.split())
    for spelling in (f"--{name}", f"-{short or '-' + name}")
}


class Exit(IntEnum):
    """Curl's exit codes."""

    PROTOCOL, USAGE, URL, RESOLVE, CONNECT, INVALID_REPLY, PARTIAL, HTTP_ERROR = 1, 2, 3, 6, 7, 8, 18, 22
    WRITE, READ, TIMEOUT, TLS, REDIRECTS, EMPTY_REPLY, RECEIVE, ENCODING = 23, 26, 28, 35, 47, 52, 56, 61


class CurlError(Exception):
    """A failure with an exit code. If the sandbox `refused` the request, even `--silent` shows the reason."""

    def __init__(self, code: Exit, message: str, *, refused: bool = False) -> None:
        super().__init__(message)
        self.code, self.refused = code, refused


def read_file(name: str) -> bytes:
    """Return the content of a file, or of standard input for "-"."""
    try:
        with open(0 if name == "-" else name, "rb", closefd=name != "-") as file:
            return file.read()
    except OSError as error:
        raise CurlError(Exit.READ, f"cannot read {name!r}: {error.strerror}") from None


class Options:
    """The options of a command line by their long names, in order. A URL counts as `--url`."""

    def __init__(self, arguments: list[str]) -> None:
        self._given: list[tuple[str, str]] = []
        rest = iter(arguments)
        for word in rest:
            if word == "--":
                self._given += [("url", each) for each in rest]
            elif not word.startswith("-"):
                self._given.append(("url", word))
            else:
                option, attached = (word, "") if word.startswith("--") else (word[:2], word[2:])
                while attached and _KNOWN.get(option, ("", ""))[1] is _FLAGS:
                    self._add(option, None)
                    option, attached = f"-{attached[0]}", attached[1:]
                is_flag = _KNOWN.get(option, ("", ""))[1] is _FLAGS
                self._add(option, None if is_flag else attached or next(rest, None))

    def _add(self, option: str, value: str | None) -> None:
        if option not in _KNOWN:
            raise CurlError(Exit.USAGE, f"option {option}: is unknown here; `curl --help` lists the options")
        name, table = _KNOWN[option]
        if value is None and table is not _FLAGS:
            raise CurlError(Exit.USAGE, f"option {option}: requires parameter")
        if name == "referer" and (value or "").endswith(";auto"):
            raise CurlError(Exit.USAGE, f"option {option}: ';auto' is not supported; give only a URL")
        number = r"-1|\d{1,9}" if name == "max-redirs" else r"\d{1,9}|\d{0,9}\.\d+"
        if table is _NUMBERS and not re.fullmatch(number, value or ""):
            raise CurlError(Exit.USAGE, f"option {option}: expected a proper numerical parameter")
        self._given.append((name, value or ""))

    def __contains__(self, name: str) -> bool:
        return bool(self.all(name))

    def all(self, *names: str) -> list[tuple[str, str]]:
        """Return the name and the value of each use of these options."""
        return [each for each in self._given if each[0] in names]

    def text(self, name: str, default: str = "") -> str:
        """Return an option's last value."""
        return dict(self._given).get(name, default)

    def number(self, name: str, default: float = 0) -> float:
        """Return the last value of a numerical option."""
        return float(self.text(name) or default)
