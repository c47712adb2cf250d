"""The address of a gateway, and the variables that lead clients to it."""

from __future__ import annotations

import ssl
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.addresses import ANY_HOST, Address, parse_address
from wetware.cluster.net.binding import bind_address
from wetware.errors import LocalError
from wetware.gateway.access_log import check_access_log

if TYPE_CHECKING:
    from wetware.gateway.settings import Settings

__all__ = ["SHUTDOWN_SECONDS", "Endpoint"]

SHUTDOWN_SECONDS: Final = 5.0
"""How long requests get to finish when the gateway stops."""


class Endpoint:
    """Binds a gateway's address at once, so that wrong settings fail before a node starts.

    Args:
        settings: the gateway's settings.
        port: the port, if another process has bound it.

    Attributes:
        address: the bound address.
        sockets: the listening sockets, unless another process has them.
    """

    def __init__(self, settings: Settings, port: int | None = None) -> None:
        self._settings = settings
        self._tls = _tls_context(settings)
        wanted = parse_address(settings.listen, default_port=0)
        if not wanted.is_loopback and self._tls is None and not settings.behind_proxy:
            raise LocalError(
                f"cannot listen on {wanted} without TLS, because others could read the tokens: "
                "use --tls-cert and --tls-key, or --behind-proxy if a proxy provides TLS"
            )
        if settings.access_log is not None:
            check_access_log(settings.access_log)
        try:
            self.sockets = bind_address(wanted) if port is None else []
        except LocalError as error:
            raise LocalError(f"{error}; change --listen") from None
        self.address = Address(wanted.host, self.sockets[0].getsockname()[1] if self.sockets else port or 0)

    def close(self) -> None:
        """Release the address."""
        for each in self.sockets:
            each.close()

    @property
    def url(self) -> str:
        """The URL at which this machine reaches the gateway."""
        # If a container's port is published on 127.0.0.1, another program can have it on the host's ::1.
        return self._url("127.0.0.1" if self.address.host == ANY_HOST and self._tls is None else "localhost")

    def _url(self, name: str) -> str:
        is_wildcard = self.address.is_wildcard or self.address.host == ANY_HOST
        address = Address(name, self.address.port) if is_wildcard else self.address
        return f"{'http' if self._tls is None else 'https'}://{address}"

    def client_environment(self, token: str) -> dict[str, str]:
        """Return the environment variables that point clients to this gateway."""
        url, domain = self.url, self._settings.domain
        places = {"E2B_API_URL": url, "E2B_SANDBOX_URL": url}
        if domain and (self._tls is not None or self._settings.behind_proxy):
            url, places = f"https://api.{domain}", {"E2B_DOMAIN": domain}
        endpoint = url.replace("://", f"://token:{token}@")
        mcp = {"WW_MCP_URL": f"{url}/mcp", "WW_MCP_AUTHORIZATION": f"Bearer {token}"}
        return {"E2B_API_KEY": token, **places, **mcp, "SANDBOX_FUSION_ENDPOINT": endpoint}


def _tls_context(settings: Settings) -> ssl.SSLContext | None:
    if settings.tls_cert is None:
        if settings.tls_key is not None:
            raise LocalError("--tls-key needs a certificate: add --tls-cert")
        return None
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.set_alpn_protocols(["http/1.1"])
    try:
        context.load_cert_chain(settings.tls_cert, settings.tls_key, password="")  # never prompt
    except OSError as error:
        raise LocalError(
            f"cannot load the certificate {settings.tls_cert} and its key: {error.strerror}; "
            "use matching, unencrypted PEM files"
        ) from None
    return context
