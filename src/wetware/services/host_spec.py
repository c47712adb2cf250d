"""The keyword arguments of functions, for editors and type checkers.

`python3 make.py options` writes this from `spawn/options.py`. Do not edit it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

if TYPE_CHECKING:
    from wetware.services.outbound.grants import HttpGrant, TcpGrant
    from wetware.spawn.options import IsolationMode
    from wetware.spawn.usage import Usage


class HostSpec(TypedDict, total=False):
    """The options of a `Node` or `RemoteNode`.

    Attributes:
        http: The hosts to which the process may send HTTP requests (`docs/guides/http.md`), or an `Http`.
            They are sent from this machine; with `capabilities=node.network`, a remote node sends them.
        tcp: The hosts and ports to which the process may connect, or a `Tcp`, with the rules of `http`.
        isolation: By default, it runs in a confined operating-system process, which only runs of the same
            source with the same grants reuse. "process" or "auto" is a new one, "account" one that the
            account's runs use one after another, and "shared" the node's own process
            (`docs/guides/isolation.md`).
        isolation_label: Only runs with the same label can follow each other in one operating-system process.
            It implies at least "account", so without `isolation`, the program can get a used process.
        usage: Accumulates the resources that the process and its descendants use.
    """

    http: HttpGrant
    tcp: TcpGrant
    isolation: IsolationMode | None
    isolation_label: str | None
    usage: Usage | None
