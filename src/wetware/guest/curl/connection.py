"""One HTTP/1.1 exchange. Unlike `http.client`, it keeps the headers as sent, and is quick to import."""

from __future__ import annotations

import contextlib
import os
import re
import socket
import ssl
import time
import zlib
from typing import TYPE_CHECKING, Final

from wetware.guest.curl.options import CurlError, Exit
from wetware.guest.curl.request import port_of

if TYPE_CHECKING:
    from collections.abc import Iterator
    from urllib.parse import SplitResult

__all__ = ["Connection", "Response", "decompressed"]

_CHUNK_BYTES: Final = 64 << 10
_MAX_HEAD_BYTES: Final = 300 << 10


class Response:
    """The head of a response. Its status is 0 if there is none."""

    def __init__(self, head: bytes = b"") -> None:
        self.head = head
        first, *lines = re.split(r"\r?\n", os.fsdecode(head))
        found = re.match(r"HTTP/(\d(?:\.\d)?) (\d{3}) ?(.*)", first)
        self.version, status, self.reason = found.groups() if found else ("0", "0", "")
        self.status = int(status)
        self.headers = [(name.lower(), text.strip()) for name, _, text in (e.partition(":") for e in lines)]

    def header(self, name: str) -> str:
        """Return the first value of a header, or ""."""
        return next((value for key, value in self.headers if key == name.lower()), "")


class Connection:
    """A connection for one request. Its methods raise `CurlError`, or `TimeoutError` at the deadline.

    Deadlines are times of the monotonic clock, or 0.
    """

    def __init__(self, url: SplitResult, deadline: float, connect_deadline: float, *, insecure: bool) -> None:
        self._buffer = b""
        self._deadline = min(filter(None, (deadline, connect_deadline)), default=0)
        host, port = url.hostname or "", port_of(url)
        try:
            self._socket = socket.create_connection((host, port), self._seconds_left())
            if url.scheme == "https":  # the node verifies the certificate
                context = ssl.create_default_context()
                if insecure:
                    context.check_hostname = False
                    context.verify_mode = ssl.CERT_NONE
                self._socket = context.wrap_socket(self._socket, server_hostname=host)
        except TimeoutError:
            raise
        except socket.gaierror, UnicodeError:
            raise CurlError(Exit.RESOLVE, f"Could not resolve host: {host}") from None
        except ssl.SSLError as error:
            raise CurlError(Exit.TLS, f"TLS connect error: {error.args[-1]}") from None
        except OSError as error:
            refused = isinstance(error, PermissionError)
            reason = "the sandbox was not granted this host" if refused else error.strerror
            message = f"Failed to connect to {host} port {port}: {reason}"
            raise CurlError(Exit.CONNECT, message, refused=refused) from None
        self._deadline = deadline

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()

    def _seconds_left(self) -> float | None:
        if self._deadline and (left := self._deadline - time.monotonic()) <= 0:
            raise TimeoutError
        return left if self._deadline else None

    def send(self, content: bytes) -> None:
        """Send the request. A server may respond and close without reading all of it."""
        self._socket.settimeout(self._seconds_left())
        with contextlib.suppress(ConnectionError):
            self._socket.sendall(content)

    def _receive(self) -> bool:
        self._socket.settimeout(self._seconds_left())
        try:
            more = self._socket.recv(_CHUNK_BYTES)
        except TimeoutError:
            raise
        except OSError as error:
            raise CurlError(Exit.RECEIVE, f"Recv failure: {error.strerror}") from None
        self._buffer += more
        return bool(more)

    def _take(self, size: int) -> bytes:
        taken, self._buffer = self._buffer[:size], self._buffer[size:]
        return taken

    def _take_through(self, pattern: bytes) -> bytes:
        """Return the bytes up to the end of a pattern, or b"" if the stream ends before."""
        while not (found := re.search(pattern, self._buffer)):
            if len(self._buffer) > _MAX_HEAD_BYTES or not self._receive():
                return b""
        return self._take(found.end())

    def response(self) -> Response:
        """Read the head of the next response."""
        response = Response(self._take_through(rb"\n\r?\n"))
        if not response.head and not self._buffer:
            raise CurlError(Exit.EMPTY_REPLY, "Empty reply from server")
        if not response.status or not re.fullmatch("[0-9]{0,18}", response.header("content-length")):
            raise CurlError(Exit.INVALID_REPLY, "Weird server reply")
        return response

    def _exactly(self, size: int) -> Iterator[bytes]:
        while size:
            if not self._buffer and not self._receive():
                raise CurlError(Exit.PARTIAL, f"transfer closed with {size} bytes remaining to read")
            yield (chunk := self._take(size))
            size -= len(chunk)

    def body(self, response: Response) -> Iterator[bytes]:
        """Yield the body as it arrives."""
        if "chunked" in response.header("transfer-encoding").lower():
            while found := re.match(rb"[0-9a-fA-F]+", self._take_through(rb"[^\r\n]\r?\n").lstrip()):
                if not (size := int(found[0], 16)):
                    return
                yield from self._exactly(size)
            raise CurlError(Exit.PARTIAL, "transfer closed with outstanding read data remaining")
        if length := response.header("content-length"):
            yield from self._exactly(int(length))
            return
        while self._buffer or self._receive():
            yield self._take(_CHUNK_BYTES)


def decompressed(chunks: Iterator[bytes], encoding: str) -> Iterator[bytes]:
    """Undo a `Content-Encoding`."""
    if encoding in ("", "identity"):
        yield from chunks
        return
    stream = zlib.decompressobj(zlib.MAX_WBITS | 32)  # with the header of gzip or zlib
    try:
        yield from map(stream.decompress, chunks)
    except zlib.error:
        raise CurlError(Exit.ENCODING, f"cannot decode the content encoding {encoding!r}") from None
