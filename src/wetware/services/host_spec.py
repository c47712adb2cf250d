"""The options that a program on the host can give to a process, and a guest cannot."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

if TYPE_CHECKING:
    from wetware.services.outbound.grants import HttpGrant, TcpGrant
    from wetware.spawn.spec import IsolationMode
    from wetware.spawn.usage import Usage

__all__ = ["HostSpec"]


class HostSpec(TypedDict, total=False):
    """The options that spawns, runs and interpreters have on a `Node` and on a `RemoteNode`.

    Attributes:
        http: The hosts to which the process may send HTTP requests (`docs/guides/http.md`), or an `Http`.
            They are sent from this machine; with `capabilities=node.network`, a remote node sends them.
        tcp: The hosts and ports to which the process may connect, or a `Tcp`, with the same rules.
        usage: Accumulates the resources that the process and its descendants use.
        isolation: "process" for a separate operating-system process, or "account" for one that the account's
            runs use one after another. "auto" is "process" if the node's system supports that, and otherwise
            "shared", the node's own process (`docs/guides/isolation.md`).
        isolation_label: Only runs with the same label share such a process. It implies at least "account".
    """

    http: HttpGrant
    tcp: TcpGrant
    usage: Usage | None
    isolation: IsolationMode
    isolation_label: str | None
