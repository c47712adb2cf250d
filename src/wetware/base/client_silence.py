"""What nodes and clients agree on about a silent client. The rules are in `host/paused_clients.py`."""

from typing import Final

__all__ = ["HOLDER_WAS_SILENT", "MAX_PAUSE_SECONDS", "NAMES_END_SECONDS"]

NAMES_END_SECONDS: Final = 30.0
"""The silence after which a client loses its leases and names. It follows from a node's keep-alive."""
MAX_PAUSE_SECONDS: Final = 24 * 3600.0
"""The silence after which a node closes a TCP connection, although the other end still acknowledges."""
HOLDER_WAS_SILENT: Final = "holder-was-silent"
"""The `error_code` of calls to a lease that has ended because its client was silent."""
