"""`ww kv`: the cluster's key-value store."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import json
import os
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.cli.app import JSON_FLAG_KEY, LazyGroup, json_option
from wetware.cli.connection_options import client_options, cluster_connection, cluster_query
from wetware.cli.exit_codes import ExitCode
from wetware.cli.removal import Removal
from wetware.cli.results import Block, SilentResult, Table, Text

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from wetware.client.remote import RemoteNode
    from wetware.kv import Committed, Event, Item, Store

__all__ = [
    "Items",
    "RecoveryResult",
    "TransactionResult",
    "Value",
    "get",
    "kv",
    "ls",
    "put",
    "recover",
    "rm",
    "txn",
    "watch",
]

_MAX_VERSION = (1 << 63) - 1


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "get": ("wetware.cli.kv.commands", "get", "Print the value of a key."),
        "put": ("wetware.cli.kv.commands", "put", "Write the value of a key."),
        "rm": ("wetware.cli.kv.commands", "rm", "Delete keys."),
        "ls": ("wetware.cli.kv.commands", "ls", "List keys."),
        "watch": ("wetware.cli.kv.commands", "watch", "Show the changes of keys as they happen."),
        "recover": (
            "wetware.cli.kv.commands",
            "recover",
            "Start a new store after the quorum is lost for good.",
        ),
        "backup": ("wetware.cli.kv.backup", "backup", "Save the store and its blobs to a file."),
        "restore": ("wetware.cli.kv.backup", "restore", "Start a new store from a backup."),
        "status": ("wetware.cli.kv.members", "status", "Show the members of the store."),
        "remove": ("wetware.cli.kv.members", "remove", "Remove a member from the store."),
        "txn": ("wetware.cli.kv.commands", "txn", "Write several keys atomically, with version checks."),
    }


@click.group(cls=_Commands, epilog="Example: ww kv put colour blue")
def kv() -> None:
    """Use the cluster's key-value store, which is replicated on the nodes started with --data.

    Each change increments the store's version. A key has the version of its last write.
    """


@contextlib.asynccontextmanager
async def _store(options: dict[str, Any]) -> AsyncIterator[Store]:
    from wetware.kv import store_of

    async with cluster_query(writes=True, **options) as client:
        yield store_of(client.session)


def _validate_key(key: str) -> str:
    try:
        key.encode()
    except UnicodeEncodeError:
        raise click.UsageError(f"invalid key {os.fsencode(key)!r}: keys must be UTF-8 text") from None
    return key


def _value_fields(content: bytes) -> dict[str, object]:
    """Convert a value to JSON fields: `value` for UTF-8 text, otherwise `base64`."""
    try:
        return {"value": content.decode()}
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(content).decode()}


@dataclass(frozen=True, slots=True)
class Value:
    """The result of `ww kv get`."""

    item: Item
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, because this result is returned only if the key exists."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the value."""
        return [Text(self.item.value.decode(errors="replace"))]

    def to_json(self) -> dict[str, object]:
        """Return the key, its value and its version."""
        return {"key": self.item.key, **_value_fields(self.item.value), "version": self.item.version}


@click.command(short_help="Print the value of a key.", epilog="Example: ww kv get colour")
@click.argument("key", type=_validate_key)
@click.option("--raw", is_flag=True, help="Write only the bytes of the value, without a newline.")
@client_options
@json_option
def get(*, key: str, raw: bool, **options: Any) -> Value | SilentResult:
    """Print the value of KEY. Exits with 127 if KEY does not exist."""

    async def request() -> Item | None:
        async with cluster_query(**options) as client:
            return await client.store.get(key)

    item = asyncio.run(request())
    if item is None:
        raise CommandError(f"there is no key {key!r}", exit_code=ExitCode.NOT_FOUND)
    if raw:
        sys.stdout.buffer.write(item.value)
        sys.stdout.buffer.flush()
        return SilentResult()
    return Value(item)


@dataclass(frozen=True, slots=True)
class TransactionResult:
    """The outcome of a transaction."""

    committed: Committed
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0 if the keys were written; 1 if a version did not match."""
        return ExitCode.OK if self.committed else ExitCode.FAILED

    def output_blocks(self) -> Sequence[Block]:
        """Return the new version on success, or the keys' current versions if a version check failed."""
        if self.committed:
            return [Text(str(self.committed.revision))]
        return [
            _items_table("nothing was written; current versions of the expected keys", self.committed.found)
        ]

    def to_json(self) -> dict[str, object]:
        """Return whether the keys were written, the version, and the current versions of expected keys."""
        found = [{"key": item.key, "version": item.version} for item in self.committed.found]
        return {"done": self.committed.done, "version": self.committed.revision, "found": found}


def _commit(options: dict[str, Any], **what: Any) -> TransactionResult:
    async def commit() -> Committed:
        async with _store(options) as store:
            return await store.commit(**what)

    return TransactionResult(asyncio.run(commit()))


@click.command(short_help="Write the value of a key.", epilog="Example: ww kv put colour blue")
@click.argument("key", type=_validate_key)
@click.argument("value")
@click.option(
    "--version",
    "expected",
    type=click.IntRange(0, _MAX_VERSION),
    metavar="N",
    help="Write only if KEY has this version; 0 if it must not exist.",
)
@client_options
@json_option
def put(*, key: str, value: str, expected: int | None, **options: Any) -> TransactionResult:
    """Set KEY to VALUE, and print the new version. With - as VALUE, read it from stdin.

    With --version, exits with 1 and writes nothing if KEY has another version. Put -- before a VALUE that
    starts with a dash.
    """
    content = sys.stdin.buffer.read() if value == "-" else value.encode(errors="surrogateescape")
    return _commit(options, put={key: content}, expect=None if expected is None else {key: expected})


class DeletedKeys(Removal):
    """The result of `ww kv rm`: the deleted keys, and the keys that were not found."""

    JSON_KEY = "deleted"


@click.command(short_help="Delete keys.", epilog="Example: ww kv rm colour")
@click.argument("keys", metavar="KEY...", nargs=-1, required=True, type=_validate_key)
@client_options
@json_option
def rm(*, keys: tuple[str, ...], **options: Any) -> DeletedKeys:
    """Delete keys atomically.

    Exits with 127 if one of them does not exist; the others are still deleted.
    """

    async def delete() -> list[bool]:
        async with _store(options) as store:
            found = [await store.get(key) is not None for key in keys]
            await store.delete(*keys)
            return found

    found = dict(zip(keys, asyncio.run(delete()), strict=True))
    return DeletedKeys([key for key in found if found[key]], [key for key in found if not found[key]])


@dataclass(frozen=True, slots=True)
class Items:
    """Keys with their versions."""

    items: Sequence[Item]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if the list is empty."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the keys and their versions."""
        return [_items_table("keys", self.items)]

    def to_json(self) -> dict[str, object]:
        """Return the items with their values."""
        return {
            "items": [{"key": it.key, **_value_fields(it.value), "version": it.version} for it in self.items],
        }


def _items_table(title: str, items: Sequence[Item]) -> Table:
    rows = [(item.key, str(item.version), _value_preview(item.value)) for item in items]
    return Table(title, ("key", "version", "value"), rows)


def _value_preview(value: bytes, width: int = 60) -> str:
    text = value[: 4 * width].decode(errors="replace").partition("\n")[0]
    return text if len(text) <= width and len(text.encode()) == len(value) else f"{text[:width]} …"


@click.command(short_help="List keys.", epilog="Example: ww kv ls config/")
@click.argument("prefix", default="", type=_validate_key)
@client_options
@json_option
def ls(*, prefix: str, **options: Any) -> Items:
    """List all keys, or those that start with PREFIX, with their versions and values."""

    async def request() -> list[Item]:
        async with cluster_connection(**options) as client:
            client.request_timeout = options["timeout"]  # for each page
            return [item async for item in client.store.items(prefix)]

    return Items(asyncio.run(request()))


@click.command(short_help="Show the changes of keys as they happen.", epilog="Example: ww kv watch config/")
@click.argument("prefix", default="", type=_validate_key)
@click.option(
    "--since", type=click.IntRange(0, _MAX_VERSION), metavar="VERSION", help="Start after this version."
)
@click.option("--count", type=click.IntRange(1), metavar="N", help="Exit after N changes.")
@client_options
@json_option
@click.pass_context
def watch(
    ctx: click.Context, /, *, prefix: str, since: int | None, count: int | None, **options: Any
) -> SilentResult:
    """Print each change of the keys that start with PREFIX, until Ctrl-C.

    Each line has the version, the key and the start of the value; `-` before the key marks a deletion. --json
    prints one object per line: `version`, `key`, and one of `value`, `base64` and `deleted`.
    """
    as_json = bool(ctx.meta.pop(JSON_FLAG_KEY, False))  # each change is printed; there is no final result

    def line(event: Event) -> str:
        if as_json:
            fields = {"deleted": True} if event.value is None else _value_fields(event.value)
            return json.dumps({"version": event.version, "key": event.key, **fields}, ensure_ascii=False)
        if event.value is None:
            return f"{event.version}  - {event.key}"
        return f"{event.version}  {event.key} = {_value_preview(event.value)}"

    left = count

    async def follow(node: RemoteNode) -> None:
        from wetware.cli.render import escape_controls
        from wetware.cli.streams import write_and_flush
        from wetware.kv import store_of

        nonlocal since, left
        if since is not None and since > (current := await store_of(node.session).revision()):
            note = f"warning: the store is at version {current}; waiting for changes after {since}\n"
            write_and_flush(sys.stderr.buffer, note.encode())
        async with contextlib.aclosing(store_of(node.session).watch(prefix, since)) as events:
            async for event in events:
                write_and_flush(sys.stdout.buffer, escape_controls(line(event)).encode() + b"\n")
                since = event.version  # resume here after a failover
                left = None if left is None else left - 1
                if left == 0:
                    return

    async def watch_with_failover() -> None:
        async with cluster_connection(reconnect=True, **options) as client:
            await client.repeat(follow)

    asyncio.run(watch_with_failover())
    return SilentResult()


@dataclass(frozen=True, slots=True)
class RecoveryResult:
    """The result of `ww kv recover`."""

    store: str
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, because this result is returned only after the new store has started."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the id of the new store."""
        return [Text(f"recovered as the new store {self.store}")]

    def to_json(self) -> dict[str, object]:
        """Return the id of the new store."""
        return {"store": self.store}


@click.command(
    short_help="Start a new store after the quorum is lost for good.",
    epilog="Example: ww kv recover",
)
@client_options
@json_option
def recover(**options: Any) -> RecoveryResult:
    """Start a new store from the newest reachable replica, after the quorum is lost for good.

    The last writes may be missing. If nodes of the old store come back, they set their data aside and join
    the new store. The command fails if the store still has a quorum.
    """

    async def request() -> str:
        async with cluster_connection(**options) as client:  # it copies the whole store, so it has no limit
            return (await (await client.reached()).store.capability.recover()).store

    return RecoveryResult(asyncio.run(request()))


def _parse_key_value_pairs(texts: Sequence[str], what: str) -> dict[str, str]:
    found = {}
    for text in texts:
        key, equals, value = text.partition("=")
        if not key or not equals:
            raise click.UsageError(f"{text!r} is not of the form KEY={what}")
        if key in found:
            raise click.UsageError(
                f"the key {key!r} is given twice: a transaction may use each key only once"
            )
        found[_validate_key(key)] = value
    return found


@click.command(
    short_help="Write several keys atomically, with version checks.",
    epilog="Example: ww kv txn --expect lock=0 --put lock=me --put owner=me",
)
@click.option(
    "--expect", multiple=True, metavar="KEY=VERSION", help="Require this version; 0 for a missing key."
)
@click.option("--put", multiple=True, metavar="KEY=VALUE", help="Write VALUE under KEY.")
@click.option("--rm", multiple=True, metavar="KEY", type=_validate_key, help="Delete KEY.")
@client_options
@json_option
def txn(
    *, expect: tuple[str, ...], put: tuple[str, ...], rm: tuple[str, ...], **options: Any
) -> TransactionResult:
    """Write and delete keys atomically, and print the new version. All options are repeatable.

    Exits with 1 and writes nothing if a key does not have its expected version.
    """
    if not (expect or put or rm):
        raise click.UsageError("the transaction is empty: pass --put, --rm or --expect (stdin is not read)")
    versions = _parse_key_value_pairs(expect, "VERSION")
    try:
        expected = {key: click.IntRange(0, _MAX_VERSION)(version) for key, version in versions.items()}
    except click.BadParameter:
        raise click.UsageError("invalid VERSION in --expect: use a number from `ww kv ls`, or 0") from None
    values = {key: os.fsencode(value) for key, value in _parse_key_value_pairs(put, "VALUE").items()}
    return _commit(options, expect=expected, put=values, delete=rm)
