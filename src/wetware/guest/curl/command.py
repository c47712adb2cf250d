"""Runs curl's transfers, with their redirects, retries and output."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import time
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Final

from wetware.guest.curl.connection import Connection, Response, decompressed
from wetware.guest.curl.cookies import CookieJar
from wetware.guest.curl.options import HELP, CurlError, Exit, Options, read_file
from wetware.guest.curl.request import Payload, Request

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["main"]

_VERSION: Final = "curl 8 (wetware's implementation of its common options)\nProtocols: http https\n"
_TRANSIENT_STATUSES: Final = (408, 429, 500, 502, 503, 504)
_MAX_RETRY_DELAY_SECONDS: Final = 600
_ESCAPES: Final = {r"\n": "\n", r"\r": "\r", r"\t": "\t", "%%": "%"}


def _log(text: str) -> None:
    with contextlib.suppress(OSError):  # standard error may be closed
        os.write(2, os.fsencode(f"{text}\n"))


class _Output:
    """A file that is created by the first write, or standard output for "-"."""

    def __init__(self, name: str, *, create_folders: bool = False) -> None:
        self._name, self._create_folders = name, create_folders
        self._file: BinaryIO | None = None

    def write(self, content: bytes) -> None:
        try:
            if self._file is None and self._name != "-":
                if self._create_folders:
                    Path(self._name).parent.mkdir(parents=True, exist_ok=True)
                self._file = Path(self._name).open("wb")  # noqa: SIM115 - it stays open for the next write
            view = memoryview(content)
            while view:  # without a buffer, which would fail again at the exit
                view = view[os.write(self._file.fileno() if self._file else 1, view) :]
        except OSError as error:
            name = "standard output" if self._name == "-" else repr(self._name)
            raise CurlError(Exit.WRITE, f"Failure writing output to {name}: {error.strerror}") from None

    def close(self) -> None:
        if self._file is not None:
            self._file.close()


class _Transfer:
    """One attempt to fetch a URL."""

    def __init__(
        self, options: Options, request: Request, jar: CookieJar | None, dump: _Output | None
    ) -> None:
        self._options, self._request, self._jar, self._dump = options, request, jar, dump
        self._began = time.monotonic()
        self._sizes = dict.fromkeys(("num_redirects", "size_download", "size_header", "size_upload"), 0)
        self._times = dict.fromkeys(("time_connect", "time_starttransfer", "time_total"), 0.0)
        self.response = Response()
        self.error: CurlError | None = None

    def run(self, output: _Output) -> None:
        """Make the requests, and set `response` and `error`."""
        seconds, connect_seconds = map(self._options.number, ("max-time", "connect-timeout"))
        deadline = seconds and self._began + seconds
        try:
            while True:
                connect_deadline = connect_seconds and time.monotonic() + connect_seconds
                insecure = "insecure" in self._options
                server = Connection(self._request.url, deadline, connect_deadline, insecure=insecure)
                with contextlib.closing(server):
                    self._send(server)
                    self._read_head(server, output)
                    if not (self._location() and "location" in self._options):
                        self._read_body(server, output)
                        break
                if self._sizes["num_redirects"] == (limit := self._options.number("max-redirs", 50)):
                    self.error = CurlError(Exit.REDIRECTS, f"Maximum ({limit:.0f}) redirects followed")
                    break
                self._request.redirect(self.response.status, self._location())
                self._sizes["num_redirects"] += 1
        except TimeoutError:
            spent = f"{1000 * (time.monotonic() - self._began):.0f} milliseconds"
            message = f"Operation timed out after {spent} with {self._sizes['size_download']} bytes received"
            self.error = CurlError(Exit.TIMEOUT, message)
        except CurlError as error:
            self.error = error
        self._times["time_total"] = time.monotonic() - self._began

    def _location(self) -> str:
        return self.response.header("location") if str(self.response.status).startswith("3") else ""

    def _trace(self, mark: str, lines: list[str]) -> None:
        if "verbose" in self._options:
            _log("\n".join(f"{mark} {line}" for line in lines))

    def _send(self, server: Connection) -> None:
        self._times["time_connect"] = time.monotonic() - self._began
        request, body = self._request, self._request.body or b""
        lines = [*request.head(self._jar.cookies_for(request.url) if self._jar else []), ""]
        self._trace("*", [f"Connected to {request.url.hostname}"])
        self._trace(">", lines)
        seconds = self._options.number("connect-timeout")
        if seconds and request.url.hostname not in ("localhost", "127.0.0.1", "::1"):
            # With an HTTP grant, the node connects only now (`services/http/proxy.py`).
            lines.insert(-1, f"Proxy-Connect-Timeout: {min(max(1000 * seconds, 1), 1e9):.0f}")
        self._sizes["size_upload"] = len(body)
        if request.is_chunked and request.body is not None:
            body = (body and b"%x\r\n%s\r\n" % (len(body), body)) + b"0\r\n\r\n"
        server.send(os.fsencode("\r\n".join([*lines, ""])) + body)

    def _read_head(self, server: Connection, output: _Output) -> None:
        while True:
            response = server.response()
            if response.header("proxy-status") == "wetware" and response.status >= HTTPStatus.BAD_REQUEST:
                raise self._proxy_error(response)  # the node's proxy got no response
            self.response = response
            self._times["time_starttransfer"] = time.monotonic() - self._began
            self._sizes["size_header"] += len(response.head)
            self._trace("<", os.fsdecode(response.head).splitlines())
            if self._dump:
                self._dump.write(response.head)
            if self._options.all("include", "head"):
                output.write(response.head)
            for name, value in response.headers:
                if name == "set-cookie" and self._jar:
                    self._jar.receive(value, self._request.url)
            if response.status >= HTTPStatus.OK or response.status == HTTPStatus.SWITCHING_PROTOCOLS:
                return

    def _proxy_error(self, response: Response) -> CurlError:
        message = response.reason
        if "insecure" in self._options and response.status == HTTPStatus.BAD_GATEWAY:
            message += " (the node verifies certificates even with --insecure)"
        code = Exit.TIMEOUT if response.status == HTTPStatus.GATEWAY_TIMEOUT else Exit.CONNECT
        return CurlError(code, message, refused=response.status != HTTPStatus.BAD_GATEWAY)

    def _read_body(self, server: Connection, output: _Output) -> None:
        options, response = self._options, self.response
        failed = response.status >= HTTPStatus.BAD_REQUEST
        if not (failed and "fail" in options):
            if response.status != HTTPStatus.NOT_MODIFIED:  # the file has the cached content
                output.write(b"")
            if "head" not in options and response.status not in (204, 304):
                encoding = response.header("content-encoding").lower() if "compressed" in options else ""
                for chunk in decompressed(self._counted(server.body(response)), encoding):
                    output.write(chunk)
        if failed and options.all("fail", "fail-with-body"):
            raise CurlError(Exit.HTTP_ERROR, f"The requested URL returned error: {response.status}")

    def _counted(self, chunks: Iterator[bytes]) -> Iterator[bytes]:
        for chunk in chunks:
            self._sizes["size_download"] += len(chunk)
            yield chunk

    def should_retry(self) -> bool:
        """Return whether `--retry` covers the outcome."""
        if self.error is None or self.error.code == Exit.HTTP_ERROR:
            if self.response.status in _TRANSIENT_STATUSES:
                return True
        elif self.error.code in (Exit.TIMEOUT, Exit.RESOLVE):
            return True
        elif self.error.code == Exit.CONNECT and "retry-connrefused" in self._options:
            return not self.error.refused
        return self.error is not None and "retry-all-errors" in self._options

    def write_out(self, template: str) -> str:
        """Fill in the template of `--write-out`."""
        request, response = self._request, self.response
        values: dict[str, object] = {
            **self._sizes,
            **{name: f"{seconds:.6f}" for name, seconds in self._times.items()},
            **dict.fromkeys(("http_code", "response_code"), f"{response.status:03}"),
            "content_type": response.header("content-type"),
            "errormsg": self.error or "",
            "exitcode": int(self.error.code) if self.error else 0,
            "http_version": response.version.removesuffix(".0"),
            "method": request.method,
            "redirect_url": self._location(),
            "speed_download": int(self._sizes["size_download"] / (self._times["time_total"] or 1)),
            "url_effective": request.url.geturl(),
        }
        with contextlib.suppress(CurlError):  # a location of another scheme stays as it is
            values["redirect_url"] = self._location() and request.redirect_target(self._location()).geturl()

        def replace(found: re.Match[str]) -> str:
            if found[0] in _ESCAPES:
                return _ESCAPES[found[0]]
            if not found[1] and found[2] not in values:
                _log(f"curl: unknown --write-out variable: '{found[2]}'")
            return response.header(found[2]) if found[1] else str(values.get(found[2], ""))

        return re.sub(r"\\[nrt]|%%|%(header)?\{([^}]*)\}", replace, template)


class _Command:
    """The transfers of one command line."""

    def __init__(self, options: Options) -> None:
        self._options, self._payload = options, Payload(options)
        self._cookie_files = [name for _, name in options.all("cookie") if "=" not in name]
        self._jar = CookieJar() if self._cookie_files or "cookie-jar" in options else None
        self._dump = _Output(options.text("dump-header")) if "dump-header" in options else None
        template = options.text("write-out")
        self._template = os.fsdecode(read_file(template[1:])) if template.startswith("@") else template

    def fetch(self, address: str, destination: tuple[str, str]) -> int:
        """Fetch a URL into the destination that an option names, and return the exit code."""
        options, request = self._options, Request(self._options, self._payload, address)
        name = request.url.path.rpartition("/")[2] if destination[0] == "remote-name" else destination[1]
        if not name:
            raise CurlError(Exit.WRITE, "the output has no file name: give one with -o")
        while self._jar and self._cookie_files:
            with contextlib.suppress(CurlError):  # the first command of a session has no jar yet
                self._jar.load(os.fsdecode(read_file(self._cookie_files.pop())), request.url)
        transfer = self._attempts(address, name)
        _Output("-").write(os.fsencode(transfer.write_out(self._template)))
        if self._jar and "cookie-jar" in options:
            with contextlib.closing(_Output(options.text("cookie-jar"))) as file:
                file.write(os.fsencode(self._jar.dump()))
        return transfer.error.code if transfer.error else 0

    def _attempts(self, address: str, name: str) -> _Transfer:
        options, began, backoff = self._options, time.monotonic(), 1
        retries, seconds = int(options.number("retry")), options.number("retry-max-time") or float("inf")
        while True:
            transfer = _Transfer(options, Request(options, self._payload, address), self._jar, self._dump)
            with contextlib.closing(_Output(name, create_folders="create-dirs" in options)) as output:
                transfer.run(output)
            if transfer.error:
                _report(transfer.error, options)
            asked = transfer.response.header("retry-after")
            wait = int(asked) if re.fullmatch("[0-9]{1,9}", asked) else 0
            if not (retries and transfer.should_retry()) or time.monotonic() + wait - began > seconds:
                return transfer
            delay = max(wait, options.number("retry-delay") or (0 if wait else backoff))
            if "silent" not in options:
                _log(f"Warning: Transient problem. Will retry in {delay:g} seconds. {retries} retries left.")
            time.sleep(delay)
            retries, backoff = retries - 1, min(2 * backoff, _MAX_RETRY_DELAY_SECONDS)


def _report(error: CurlError, options: Options) -> None:
    if "silent" not in options or "show-error" in options or error.refused or error.code == Exit.USAGE:
        _log(f"curl: ({error.code}) {error}")


def main(arguments: list[str]) -> int:
    """Run the command, and return its exit code: that of the last URL."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    try:
        options = Options(arguments)
        if options.all("help", "version"):
            _Output("-").write((HELP if "help" in options else _VERSION).encode())
            return 0
        command = _Command(options)
    except CurlError as error:
        _log(f"curl: {error}")
        return error.code
    if "url" not in options:
        _log("curl: no URL specified; `curl --help` lists the options")
    code: int = Exit.USAGE
    destinations = iter(options.all("output", "remote-name"))
    for _, address in options.all("url"):
        try:
            code = command.fetch(address, next(destinations, ("output", "-")))
        except CurlError as error:
            _report(error, options)
            code = error.code
    return code
