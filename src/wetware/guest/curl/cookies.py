"""Curl's cookie jar, in Netscape's file format. Source: RFC 6265, section 5."""

from __future__ import annotations

import contextlib
import time
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from urllib.parse import SplitResult

__all__ = ["CookieJar"]

_HTTP_ONLY: Final = "#HttpOnly_"


class _Cookie(NamedTuple):
    """The columns of a line."""

    domain: str
    subdomains: str
    path: str
    secure: str
    expires: str
    name: str
    value: str

    @property
    def host(self) -> str:
        return self.domain.removeprefix(_HTTP_ONLY).lstrip(".")

    def is_for(self, host: str) -> bool:
        return host == self.host or (self.subdomains == "TRUE" and host.endswith(f".{self.host}"))


class CookieJar:
    """The cookies of one command."""

    def __init__(self) -> None:
        self._cookies: dict[tuple[str, str, str], _Cookie] = {}

    def _live(self) -> list[_Cookie]:
        return [each for each in self._cookies.values() if not 0 < int(each.expires) <= time.time()]

    def load(self, text: str, url: SplitResult) -> None:
        """Add the cookies of a jar, or those of dumped headers as if `url` had sent them."""
        for line in text.splitlines():
            fields = line.split("\t")
            if line.lower().startswith("set-cookie:"):
                self.receive(line.partition(":")[2], url)
            elif len(fields) == len(_Cookie._fields) and fields[4].isdecimal():
                cookie = _Cookie(*fields)
                self._cookies.setdefault((cookie.host, cookie.path, cookie.name), cookie)

    def dump(self) -> str:
        """Return the content of the jar's file."""
        return "# Netscape HTTP Cookie File\n\n" + "".join("\t".join(each) + "\n" for each in self._live())

    def receive(self, header: str, url: SplitResult) -> None:
        """Store the cookie of a `Set-Cookie` header, unless it is invalid or for another site."""
        (name, equals, value), *rest = (each.strip().partition("=") for each in header.split(";"))
        settings = {key.strip().lower(): text.strip() for key, _, text in rest}
        expires, domain, path = 0, settings.get("domain", "").lstrip(".").lower(), settings.get("path", "")
        with contextlib.suppress(ValueError, OverflowError):
            if "max-age" in settings:
                expires = max(1, int(time.time()) + int(settings["max-age"]))
            elif "expires" in settings:
                from email.utils import parsedate_to_datetime  # slow to import

                expires = max(1, int(parsedate_to_datetime(settings["expires"]).timestamp()))
        host = url.hostname or ""
        if domain not in ("", host) and host.split(".")[-1].isdecimal():  # an address has no subdomains
            return
        cookie = _Cookie(
            _HTTP_ONLY * ("httponly" in settings) + (f".{domain}" if "." in domain else domain or host),
            str("." in domain).upper(),
            path if path.startswith("/") else url.path.rpartition("/")[0] + "/",
            str("secure" in settings).upper(),
            *(str(expires), name.strip(), value.strip()),
        )
        if equals and "\t" not in header.strip() and cookie.is_for(host):
            self._cookies[cookie.host, cookie.path, cookie.name] = cookie

    def cookies_for(self, url: SplitResult) -> list[str]:
        """Return the cookies to send, each as NAME=VALUE."""
        is_secure = url.scheme == "https" or url.hostname in ("localhost", "127.0.0.1", "::1")
        return [
            f"{each.name}={each.value}"
            for each in sorted(self._live(), key=lambda each: -len(each.path))
            if each.is_for(url.hostname or "")
            and f"{url.path}/".startswith(each.path.rstrip("/") + "/")
            and (is_secure or each.secure != "TRUE")
        ]
