"""The certificate authorities that a node trusts by default."""

from __future__ import annotations

import ssl
from pathlib import Path

__all__ = ["load_node_roots"]


def load_node_roots(context: ssl.SSLContext) -> None:
    """Make a context trust the system's certificate authorities, or certifi's if it has none."""
    if not context.get_ca_certs():  # `create_default_context` has already spent the time
        context.load_default_certs()
    paths = ssl.get_default_verify_paths()
    if not context.get_ca_certs() and not (paths.capath and any(Path(paths.capath).iterdir())):
        import certifi

        context.load_verify_locations(certifi.where())
