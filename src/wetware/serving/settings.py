"""The settings of a web application: its address, its processes, and the limits on requests."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from wetware.base.text import normalize_pem
from wetware.base.units import parse_duration, parse_size
from wetware.cluster.net.addresses import Address, parse_address
from wetware.errors import LocalError

__all__ = ["DRAIN_GRACE_SECONDS", "MAX_PROCESSES", "Serve"]

DRAIN_GRACE_SECONDS: Final = 10.0
"""How long a stopping application has to finish the requests in progress and exit."""
MAX_PROCESSES: Final = 1000


@dataclass(frozen=True, slots=True)
class Serve:
    """The address and settings of a web application.

        await node.spawn("app.py", serve=Serve("127.0.0.1:8080", processes=4))

    Sizes and durations may also be text: `Serve(…, body="1MiB", answer="10s")`.

    Attributes:
        address: `HOST:PORT`; port 0 picks a free port.
        app: The ASGI application: `NAME` in the program's main module, or `MODULE:NAME`.
        processes: The number of processes that run the program. A component starts more on demand.
        fresh: Whether each request gets a new process. In that case, `processes` is the number of new
            processes that are kept ready. A component's requests always do.
        certificate: The PEM certificate chain for `https`. Without it, the application serves `http`.
        key: The certificate's private key, in PEM form.
        body: The maximum size of a request body, in bytes.
        connections: The maximum number of open connections.
        answer: The timeout in seconds for a response to start. A process that reads no requests for this long
            is replaced.
        idle: The timeout in seconds for a client that sends or reads nothing.
    """

    address: str
    app: str = "app"
    processes: int = 1
    fresh: bool = False
    certificate: bytes = b""
    key: bytes = b""
    body: int = 64 << 20
    connections: int = 1000
    answer: float = 60.0
    idle: float = 30.0

    if TYPE_CHECKING:  # the arguments may be text; the attributes are numbers

        def __init__(
            self,
            address: str,
            app: str = ...,
            *,
            processes: int = ...,
            fresh: bool = ...,
            certificate: bytes = ...,
            key: bytes = ...,
            body: int | str = ...,
            connections: int = ...,
            answer: float | str = ...,
            idle: float | str = ...,
        ) -> None: ...

    def __post_init__(self) -> None:
        parse_address(self.address)
        for name, parse in (("body", parse_size), ("answer", parse_duration), ("idle", parse_duration)):
            value: Any = getattr(self, name)
            if isinstance(value, str):
                try:
                    object.__setattr__(self, name, parse(value))
                except ValueError as error:
                    raise LocalError(f"serving: {name}: {error}") from None
            elif not isinstance(value, int | float) or not value > 0:
                raise LocalError(f"serving: {name} must be a positive number, not {value!r}")
        if not 1 <= self.processes <= MAX_PROCESSES:
            raise LocalError(
                f"serving: processes must be between 1 and {MAX_PROCESSES}, not {self.processes}"
            )
        if self.connections < 1:
            raise LocalError("serving: connections must be at least 1")
        if not all(part.isidentifier() for part in self.app.replace(":", ".").split(".")):
            raise LocalError(f"invalid application name {self.app!r}: use NAME or MODULE:NAME")
        if bool(self.certificate) != bool(self.key):
            raise LocalError("specify both a certificate and its key, or neither")
        for name in ("certificate", "key") if self.certificate else ():
            object.__setattr__(self, name, normalize_pem(getattr(self, name), f"the {name} for https"))

    @property
    def place(self) -> Address:
        """The listening address, parsed into host and port."""
        return parse_address(self.address)

    @property
    def scheme(self) -> str:
        """`https` with a certificate, else `http`."""
        return "https" if self.certificate else "http"
