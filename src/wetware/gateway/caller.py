"""What the guard tells a route about its request."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError, NodeStoppingError, WetwareError
from wetware.kept.placement import NO_MATCHING_NODE

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.gateway.admission import Charge
    from wetware.gateway.settings import Settings
    from wetware.tokens.client import TokenClient
    from wetware.tokens.credentials import Credential

__all__ = ["SCOPE_KEY", "Caller", "caller_of"]

SCOPE_KEY: Final = "wetware.caller"


@dataclass(slots=True)
class Caller:
    """The authenticated sender of a request.

    Attributes:
        credential: what the request has presented.
        session: its session on a node, which is valid only during the request.
        sandbox: the id of the sandbox to which the request is addressed; empty for the API.
        port: the port of that sandbox; 0 if the request names none.
        settings: the gateway's settings.
        charge: counts the bytes that the gateway holds for the request.
        queued_until: until when it may wait for capacity, by `time.monotonic`; 0 if it may not.
        effects: what the route may have changed so far. If the request fails, its error says so.
        may_have_run: whether code with effects may have run, so that the client must not repeat the request.
    """

    credential: Credential
    session: TokenClient
    sandbox: str
    port: int
    settings: Settings
    charge: Charge
    queued_until: float = 0.0
    effects: list[str] = field(default_factory=list)
    may_have_run: bool = False

    @contextmanager
    def running(self, *, has_effects: bool = True) -> Iterator[None]:
        """Set `may_have_run` before a block that runs code, since the guard can end it at any time."""
        self.may_have_run = has_effects
        try:
            yield
        except WetwareError as error:
            is_refused = error.error_code in (NodeStoppingError.error_code, NO_MATCHING_NODE)
            if is_refused or isinstance(error, LimitError):
                self.may_have_run = False
            raise

    def access_token(self, sandbox: str) -> str:
        """Return a credential that reaches only this sandbox, and ends with the caller's token."""
        return self.credential.access_token(sandbox)


def caller_of(request: Mapping[str, object]) -> Caller:
    """Return the sender of a request, given as a `Request` or as an ASGI scope."""
    caller = request[SCOPE_KEY]
    assert isinstance(caller, Caller), "every route is behind the guard"
    return caller
