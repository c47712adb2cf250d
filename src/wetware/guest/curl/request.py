"""Builds a request from the options."""

from __future__ import annotations

import os
import re
from binascii import b2a_base64
from pathlib import PurePath
from typing import Final
from urllib.parse import SplitResult, quote, quote_plus, unquote, urljoin, urlsplit

from wetware.guest.curl.options import CurlError, Exit, Options, read_file

__all__ = ["Payload", "Request", "port_of"]

_PORTS: Final = {"http": 80, "https": 443}
_PRINTABLE: Final = bytes(range(33, 127))
_TYPE_BY_SUFFIX: Final = {
    **{f".{name}": f"image/{name}" for name in ("gif", "jpeg", "png")},
    ".jpg": "image/jpeg",
    ".svg": "image/svg+xml",
    ".txt": "text/plain",
    ".htm": "text/html",
    ".html": "text/html",
    ".pdf": "application/pdf",
    ".xml": "application/xml",
}


def port_of(url: SplitResult) -> int:
    """Return a URL's explicit or default port."""
    return _PORTS[url.scheme] if url.port is None else url.port


def _parse_url(text: str, base: str = "") -> SplitResult:
    try:
        url = urlsplit(urljoin(base, text) if base else text)
        if url.scheme not in _PORTS:
            raise CurlError(Exit.PROTOCOL, f'Protocol "{url.scheme}" not supported: use http or https')
        if url.hostname and port_of(url) >= 0 and not re.search(r"[\0- ]", text):
            return url
    except ValueError:
        pass
    raise CurlError(Exit.URL, "URL using bad/illegal format or missing URL")


def _data(option: str, value: str) -> bytes:
    if option == "data-urlencode":
        name, mark, text = value.partition("=" if "=" in value else "@")
        content = read_file(text) if mark == "@" else os.fsencode(text if mark else name)
        return os.fsencode((f"{name}=" if name and mark else "") + quote_plus(content))
    if option == "data-raw" or not value.startswith("@"):
        return os.fsencode(value)
    return read_file(value[1:]).translate(None, b"\r\n" if option in ("data", "data-ascii") else b"")


def _form_part(option: str, field: str) -> bytes:
    name, equals, value = field.partition("=")
    if not equals:
        raise CurlError(Exit.USAGE, f"option --{option}: expected NAME=VALUE, not {field!r}")
    source, settings = "", {}
    if option == "form":
        source = value[:1] if value.startswith(("@", "<")) else ""
        words = re.findall(
            r';\s*(\w+=|)(?:"((?:\\.|[^"\\])*)"\s*(?=;|$)|([^;]*))', f";value={value[len(source) :].lstrip()}"
        )
        texts = [(key, re.sub(r'\\(["\\])', r"\1", quoted) or plain.strip()) for key, quoted, plain in words]
        value, settings = texts[0][1], dict(texts[1:])
        if "charset=" in settings and "type=" in settings:
            settings["type="] += f";charset={settings.pop('charset=')}"
        if settings.keys() - {"type=", "filename="}:
            problem = "only type= and filename= may follow a semicolon; --form-string sends any text"
            raise CurlError(Exit.USAGE, f"option --form {field!r}: {problem}")
    filename = settings.get("filename=", PurePath(value).name if source == "@" else None)
    kind = settings.get("type=") or _TYPE_BY_SUFFIX.get(PurePath(filename or "").suffix.lower())
    kind = kind or ("application/octet-stream" if source == "@" and value != "-" else "")
    escapes = {ord(each): f"%{ord(each):02X}" for each in '"\r\n'}
    head = f'Content-Disposition: form-data; name="{name.translate(escapes)}"'
    head += "" if filename is None else f'; filename="{filename.translate(escapes)}"'
    head += f"\r\nContent-Type: {kind}" if kind else ""
    return os.fsencode(f"{head}\r\n\r\n") + (read_file(value) if source else os.fsencode(value))


class Payload:
    """The method, body and headers that all URLs share. Standard input can be read only once."""

    def __init__(self, options: Options) -> None:
        data = options.all("data", "data-ascii", "data-raw", "data-binary", "data-urlencode", "json")
        form, upload = options.all("form", "form-string"), options.all("upload-file")
        posts = bool(data) and "get" not in options
        if posts + bool(form) + len(upload) + ("head" in options) > 1:
            raise CurlError(Exit.USAGE, "You can only select one of --data, --form, --head and one upload")
        if upload and len(options.all("url")) > 1:
            raise CurlError(Exit.USAGE, "option --upload-file takes one URL: run one command for each")
        self.method = "POST" if posts or form else "PUT" if upload else "HEAD" if "head" in options else "GET"
        content = b""
        for option, value in data:
            content += (b"&" if content and option != "json" else b"") + _data(option, value)
        self.query = "" if posts else os.fsdecode(content)
        self.body = content if posts else read_file(upload[0][1]) if upload else None
        self.content_type = "application/x-www-form-urlencoded" if posts else ""
        self.headers: list[str] = []
        for _, value in options.all("header"):
            self.headers += os.fsdecode(read_file(value[1:])).splitlines() if value[:1] == "@" else [value]
        if "json" in options:
            self.headers += [f"{n}: application/json" for n in ("Content-Type", "Accept") if not self.has(n)]
        if form:
            boundary = "-" * 24 + os.urandom(8).hex()
            parts = [b"--%s\r\n%s\r\n" % (boundary.encode(), _form_part(*each)) for each in form]
            self.body = b"".join([*parts, f"--{boundary}--\r\n".encode()])
            kind = self.has("Content-Type") or "Content-Type: multipart/form-data"
            self.headers = [each for each in self.headers if each != kind]
            self.content_type = f"{kind[len('Content-Type:') :].strip()}; boundary={boundary}"

    def has(self, name: str) -> str:
        """Return the `--header` that sets or removes this header, or ""."""
        starts = (f"{name.lower()}:", f"{name.lower()};")
        return next((each for each in self.headers if each.lower().startswith(starts)), "")


class Request:
    """A request for one URL of the command line, which changes as it follows redirects."""

    def __init__(self, options: Options, payload: Payload, address: str) -> None:
        self._options, self._payload = options, payload
        if "globoff" not in options and re.search(r"\{.*\}|\[\w+-\w+(:\d+)?\]", address):
            raise CurlError(
                Exit.URL, "URL patterns are not supported: use a loop, or -g to send the brackets"
            )
        url = _parse_url(address if re.match(r"\w+://", address) else f"http://{address}")
        url = url._replace(path=url.path or "/", query="&".join(filter(None, (url.query, payload.query))))
        if url.path.endswith("/") and options.text("upload-file", "-") != "-":
            url = url._replace(path=url.path + quote(os.fsencode(PurePath(options.text("upload-file")).name)))
        if "path-as-is" not in options:
            url = url._replace(path=urljoin("http://host", f"/.{url.path}").removeprefix("http://host"))
        self.url = self._first_url = url
        self._method, self.body = payload.method, payload.body

    @property
    def method(self) -> str:
        """The method that is sent. `--request` changes only this word, also after a redirect."""
        return self._options.text("request", self._method)

    def redirect_target(self, location: str) -> SplitResult:
        """Return the URL that a `Location` header refers to."""
        return _parse_url(location.replace(" ", "%20"), self.url.geturl())

    def redirect(self, status: int, location: str) -> None:
        """Turn this into the request that follows a redirect."""
        self.url = self.redirect_target(location)
        if (self._method, status) in (("POST", 301), ("POST", 302), ("POST", 303), ("PUT", 303)):
            self._method, self.body = "GET", None

    def head(self, cookies: list[str]) -> list[str]:
        """Return the request line and the headers. Credentials go only to the origin of the first URL."""
        options, payload, url, first = self._options, self._payload, self.url, self._first_url
        is_first = (url.scheme, url.hostname, port_of(url)) == (first.scheme, first.hostname, port_of(first))
        login = first if is_first and url.username is None else url
        user = "" if login.username is None else unquote(f"{login.username}:{login.password or ''}")
        user = options.text("user", user) if is_first else user
        if user and ":" not in user:
            raise CurlError(Exit.USAGE, "option --user: there is no terminal to ask on; give USER:PASSWORD")
        token = options.text("oauth2-bearer") if is_first else ""
        basic = user and f"Basic {b2a_base64(os.fsencode(user), newline=False).decode()}"
        given = [value for _, value in options.all("cookie") if "=" in value and is_first]
        headers = {
            "Host": url.netloc.rpartition("@")[2].removesuffix(f":{_PORTS[url.scheme]}"),
            "Authorization": f"Bearer {token}" if token else basic,
            "Range": options.text("range") and f"bytes={options.text('range')}",
            "User-Agent": options.text("user-agent", "curl/8 (wetware)"),
            "Accept": "*/*",
            "Accept-Encoding": "deflate, gzip" if "compressed" in options else "",
            "Referer": options.text("referer"),
            "Cookie": "; ".join(cookies + given),
            "Content-Length": "" if self.body is None or self.is_chunked else str(len(self.body)),
            "Content-Type": "" if self.body is None else payload.content_type,
        }
        withheld = () if is_first else ("host:", "authorization:", "cookie:")
        custom = [each for each in payload.headers if not each.lower().startswith(withheld)]
        replaced = {re.split("[:;]", each)[0].lower() for each in custom}
        if cookies:
            replaced.discard("cookie")
        target = quote(os.fsencode((url.path or "/") + (url.query and f"?{url.query}")), _PRINTABLE)
        return [
            f"{self.method} {target} HTTP/1.1",
            *(
                f"{name}: {value}"
                for name, value in headers.items()
                if value and name.lower() not in replaced
            ),
            *(each for each in custom if each.partition(":")[2].strip()),
            *(f"{each[:-1]}:" for each in custom if each.endswith(";") and ":" not in each),
        ]

    @property
    def is_chunked(self) -> bool:
        """Whether a header asks for a chunked body."""
        return "chunked" in self._payload.has("Transfer-Encoding").lower()
