"""`ww cluster accept-volume`: let saved state continue on another directory."""

from __future__ import annotations

from typing import Unpack

import click

from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options
from wetware.cli.gateway.operator import ClientOptions, Report, administer
from wetware.cli.results import Text

__all__ = ["accept_volume"]


@click.command("accept-volume", epilog="Example: ww cluster accept-volume 5f0c1e7a92b4 d83a60c4f1e9")
@click.argument("old")
@click.argument("new")
@client_options
@json_option
def accept_volume(*, old: str, new: str, **options: Unpack[ClientOptions]) -> Report:
    """Accept a replacement for a volume's directory.

    Sandboxes, sessions and functions that need the directory OLD then resume on NEW. Their errors show both
    identities. No files are copied.
    """
    administer(options, lambda admin: admin.accept_volume(old, new))
    return Report(Text(f"saved state that needs {old} now resumes on {new}"), {"old": old, "new": new})
