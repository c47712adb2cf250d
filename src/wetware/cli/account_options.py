"""`--account` and `--all-accounts`, with which an operator lists what other accounts run."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

import click

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["account_options", "selects_accounts"]

F = TypeVar("F", bound="Callable[..., object]")


def account_options(command: F) -> F:
    """Add the options `account` and `all_accounts`."""
    one = click.option("--account", metavar="NAME", help="Only this account, by name or id. For operators.")
    every = click.option(
        "--all-accounts", is_flag=True, help="All accounts, with their names. For operators."
    )
    return one(every(command))


def selects_accounts(account: str | None, all_accounts: bool) -> bool:
    """Return whether one of the options was given. Raises `click.UsageError` if both were."""
    if account is not None and all_accounts:
        raise click.UsageError("specify either --account or --all-accounts, but not both")
    return account is not None or all_accounts
