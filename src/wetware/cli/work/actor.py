"""`ww actor`: call, inspect and remove durable actors. Tests: `tests/cli/test_cli_durable_actors.py`."""

from __future__ import annotations

import asyncio
import copy
import json
import sys
from dataclasses import asdict
from typing import TYPE_CHECKING, ClassVar, TypeVar, Unpack

import click

from wetware.admin.command_error import CommandError
from wetware.admin.plurals import pluralize
from wetware.base.guest_protocol.turns import checked_key
from wetware.base.units import format_size
from wetware.base.values import plain_data
from wetware.cli.app import JSON_FLAG_KEY, LazyGroup, json_option
from wetware.cli.completing import complete_actor_class
from wetware.cli.confirmation import confirm
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.exit_codes import ExitCode
from wetware.cli.gateway.operator import ClientOptions, Report
from wetware.cli.ps import format_timestamp
from wetware.cli.removal import Removal
from wetware.cli.render import escape_controls, note
from wetware.cli.results import Fields, SilentResult, Table, Text
from wetware.cli.streams import write_and_flush
from wetware.cli.work import service_logs
from wetware.cli.work.function import parse_json_or_text
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.durable_actors.client import ActorClass, Actors, KeyInfo, MessageInfo

__all__ = [
    "actor",
    "call",
    "delete",
    "events",
    "keys",
    "logs",
    "ls",
    "messages",
    "remove",
    "retry",
    "rm",
    "show",
]

T = TypeVar("T")


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "register": ("wetware.cli.work.actor_class", "register", "Deploy or update a class."),
        "call": (__name__, "call", "Call a method of a key."),
        "ls": (__name__, "ls", "List the classes."),
        "keys": (__name__, "keys", "List the keys of a class."),
        "show": (__name__, "show", "Show the state of a key."),
        "delete": (__name__, "delete", "Delete keys, with their states and events."),
        "events": (__name__, "events", "Print the events of a key."),
        "messages": (__name__, "messages", "List the messages and alarms to a class."),
        "retry": (__name__, "retry", "Retry or discard failed messages."),
        "logs": (__name__, "logs", "Show the output of a class."),
        "remove": (__name__, "remove", "Stop classes, and keep or delete their data."),
        "rm": (__name__, "rm", "The same as remove."),
    }


@click.group(cls=_Commands, epilog="Example: ww actor call Cart user-7 add tea")
def actor() -> None:
    """Run Python classes whose state is stored by key (docs/guides/durable-actors.md)."""


class_argument = click.argument("name", metavar="CLASS", shell_complete=complete_actor_class)


def _with_actors(options: ClientOptions, use: Callable[[Actors], Awaitable[T]], *, waits: bool = False) -> T:
    """Connect, and use the account's actors. `waits` is for requests that may outlast `--timeout`."""

    async def run() -> T:
        async with cluster_connection(reconnect=True, **options) as client:
            if not waits:
                client.request_timeout = options["timeout"]  # for each page, since a list can have any length
            return await use(client.actors)

    return asyncio.run(run())


def _with_class(
    name: str, options: ClientOptions, use: Callable[[ActorClass], Awaitable[T]], *, waits: bool = False
) -> T:
    def use_class(actors: Actors) -> Awaitable[T]:
        found = actors[name]
        found._conventions = found._conventions._replace(typed=False)  # noqa: SLF001 - JSON needs plain data
        return use(found)

    return _with_actors(options, use_class, waits=waits)


def _as_json(value: object) -> object:
    """Return a result or an event as JSON. Bytes become `{"$bytes": BASE64}`, as in `ww job show`."""
    return json.loads(plain_data.encode(value, large_numbers=True), parse_constant=str)


def _one_line(text: str) -> str:
    """Escape line breaks, with which an error could forge a row. Printing escapes other controls."""
    return text.replace("\n", "\\n")


@click.command(short_help="Call a method of a key.", epilog="Example: ww actor call Cart user-7 add tea")
@class_argument
@click.argument("key")
@click.argument("method")
@click.argument("arguments", nargs=-1)
@client_options
@json_option
def call(
    *, name: str, key: str, method: str, arguments: tuple[str, ...], **options: Unpack[ClientOptions]
) -> Report:
    """Call METHOD of KEY, and print its result as JSON.

    Each of the ARGUMENTS is parsed as JSON if possible, and is otherwise sent as text. Put `--` before one
    that starts with a hyphen. If the method raises an exception, the exit code is 1.
    """
    from wetware.durable_actors.handle import call_method

    async def send(found: ActorClass) -> object:
        try:
            return await call_method(found[key], method, *map(parse_json_or_text, arguments))
        except Exception as error:  # the method may raise any
            if isinstance(error, WetwareError) and error.__cause__ is None:
                raise
            problem = f"{type(error).__name__}: {error}"
            trace = f"\n{str(error.__cause__).strip()}" if error.__cause__ else ""
            raise CommandError(problem + trace, exit_code=ExitCode.FAILED) from None

    value = _as_json(_with_class(name, options, send, waits=True))
    return Report(Text(json.dumps(value, ensure_ascii=False)), {"value": value})


@click.command(short_help="List the classes.", epilog="Example: ww actor ls")
@client_options
@json_option
def ls(**options: Unpack[ClientOptions]) -> Report:
    """List the classes of this account, including removed ones whose data was kept."""
    found = _with_actors(options, lambda actors: actors.classes())
    rows = [
        (each.name, f"{each.ready} of {each.replicas}" if each.is_registered else "not registered")
        for each in found
    ]
    return Report(Table("classes", ("class", "replicas"), rows), {"classes": [*map(asdict, found)]})


@click.command(short_help="List the keys of a class.", epilog="Example: ww actor keys Cart")
@class_argument
@client_options
@json_option
def keys(*, name: str, **options: Unpack[ClientOptions]) -> Report:
    """List the stored keys of CLASS, with the size of each state and the number of its events."""

    async def fetch(found: ActorClass) -> list[KeyInfo]:
        return [each async for each in found.keys()]  # noqa: SIM118 - not a mapping

    found = _with_class(name, options, fetch)
    rows = [(each.key, format_size(each.state_bytes), str(each.events)) for each in found]
    return Report(Table("keys", ("key", "state", "events"), rows), {"keys": [*map(asdict, found)]})


@click.command(short_help="Show the state of a key.", epilog="Example: ww actor show Cart user-7")
@class_argument
@click.argument("key")
@client_options
@json_option
def show(*, name: str, key: str, **options: Unpack[ClientOptions]) -> Report:
    """Show KEY's attributes and first rows. A process of CLASS decodes them, so it must be registered."""

    async def fetch(found: ActorClass) -> dict[str, str]:
        try:
            return await found.show(key)
        except WetwareError:
            raise
        except Exception as error:  # noqa: BLE001 - the class's own code loads the state
            code = ExitCode.NOT_FOUND if type(error) is LookupError else ExitCode.FAILED
            raise CommandError(str(error), exit_code=code) from None

    state = _with_class(name, options, fetch, waits=True)
    rows = [(_one_line(attribute), text) for attribute, text in state.items()]
    return Report(Fields(rows), {"key": key, "state": state})


class Removed(Removal):
    """The keys or classes that were removed, and those that were not found."""

    JSON_KEY = "removed"


@click.command(
    short_help="Delete keys, with their states and events.", epilog="Example: ww actor delete Cart user-7"
)
@class_argument
@click.argument("wanted", metavar="KEY...", nargs=-1, required=True)
@client_options
@json_option
def delete(*, name: str, wanted: tuple[str, ...], **options: Unpack[ClientOptions]) -> Removed:
    """Delete keys of CLASS, each after its earlier calls."""

    async def send(found: ActorClass) -> Removed:
        for key in wanted:
            checked_key(key)  # before any is deleted
        deleted = [key for key in wanted if await found.delete(key)]
        return Removed(deleted, [key for key in wanted if key not in deleted])

    return _with_class(name, options, send, waits=True)


@click.command(short_help="Print the events of a key.", epilog="Example: ww actor events --follow Room lobby")
@class_argument
@click.argument("key")
@click.option("--after", type=click.IntRange(0, (1 << 63) - 1), metavar="N", help="Start after event N.")
@click.option("--follow", "-f", is_flag=True, help="Keep printing new events.")
@client_options
@json_option
def events(
    *, name: str, key: str, after: int | None, follow: bool, **options: Unpack[ClientOptions]
) -> Report | SilentResult:
    """Print the number and the value of each event that KEY has emitted.

    With --follow, --json prints one object per line.
    """
    as_json = click.get_current_context().meta.get(JSON_FLAG_KEY)

    async def read(found: ActorClass) -> Report | SilentResult:
        listed = []
        async for number, value in found[key].events(after, follow=follow):
            event = {"number": number, "value": _as_json(value)}
            if not as_json:
                _print_line(f"{number} {json.dumps(event['value'], ensure_ascii=False)}")
            elif follow:
                _print_line(json.dumps(event))
            else:
                listed.append(event)
        return Report(Text(""), {"events": listed}) if as_json else SilentResult()

    return _with_class(name, options, read, waits=follow)


def _print_line(line: str) -> None:
    content = f"{escape_controls(line)}\n".encode(sys.stdout.encoding, "backslashreplace")
    write_and_flush(sys.stdout.buffer, content)


def _message_row(message: MessageInfo) -> list[str]:
    due = format_timestamp(message.due) if message.due else "now"
    state = "failed" if message.has_failed else f"{'failing, ' * message.is_failing}due {due}"
    texts = message.key, message.method, message.arguments, message.sender, message.name
    return [*map(_one_line, (message.id, *texts, state, str(message.attempts), message.error))]


@click.command(
    short_help="List the messages and alarms to a class.", epilog="Example: ww actor messages --failed Cart"
)
@class_argument
@click.option("--failed", is_flag=True, help="List only those that have failed, or keep failing.")
@client_options
@json_option
def messages(*, name: str, failed: bool, **options: Unpack[ClientOptions]) -> Report:
    """List the messages and alarms to CLASS that are pending or have failed."""

    async def fetch(found: ActorClass) -> list[MessageInfo]:
        return [each async for each in found.messages(failed=failed)]

    found = _with_class(name, options, fetch)
    columns = "id", "key", "method", "arguments", "sender", "name", "state", "attempts", "error"
    table = Table("messages", columns, [*map(_message_row, found)])
    return Report(table, {"messages": [*map(asdict, found)]})


@click.command(short_help="Retry or discard failed messages.", epilog="Example: ww actor retry Cart")
@class_argument
@click.argument("ids", metavar="[ID]...", nargs=-1)
@click.option("--discard", is_flag=True, allow_from_autoenv=False, help="Delete the messages instead.")
@click.option(
    "--fresh", is_flag=True, allow_from_autoenv=False, help="Let their awaited calls take effect again."
)
@client_options
@json_option
def retry(
    *, name: str, ids: tuple[str, ...], discard: bool, fresh: bool, **options: Unpack[ClientOptions]
) -> Report:
    """Retry the messages with these ids at once, or all failed and failing messages to CLASS."""
    if discard and not ids:
        raise click.UsageError(f"--discard needs ids: `ww actor messages --failed {name}` lists them")
    if discard and fresh:
        raise click.UsageError("--discard deletes the messages, and --fresh runs them: choose one")
    count = _with_class(
        name, options, lambda found: found.discard(*ids) if discard else found.retry(*ids, fresh=fresh)
    )
    if missing := max(len(set(ids)) - count, 0):
        note(f"no failed message has {missing} of these ids: see `ww actor messages --failed {name}`")
    action = "discarded" if discard else "retried"
    summary = Text(f"{pluralize(count, 'message', 'messages')} {action}")
    return Report(summary, {action: count}, ExitCode.NOT_FOUND if missing else ExitCode.OK)


logs = copy.copy(service_logs.logs)  # a class is a service, and its turns write to their replica's log
logs.params = [
    click.Argument(["name"], metavar="CLASS", shell_complete=complete_actor_class),
    *logs.params[1:],
]
logs.short_help = "Show the output of a class."
logs.help = "Show what the methods of CLASS have printed, as `ww service logs` does."
logs.epilog = "Example: ww actor logs --follow Cart"


@click.command(
    short_help="Stop classes, and keep or delete their data.", epilog="Example: ww actor remove Cart"
)
@click.argument("names", metavar="CLASS...", nargs=-1, required=True, shell_complete=complete_actor_class)
@click.option("--purge", is_flag=True, allow_from_autoenv=False, help="Delete their data too.")
@click.option("--yes", is_flag=True, allow_from_autoenv=False, help="Do not ask for confirmation.")
@client_options
@json_option
def remove(*, names: tuple[str, ...], purge: bool, yes: bool, **options: Unpack[ClientOptions]) -> Removed:
    """Stop classes. Their keys, events and messages stay for a later `register`, unless --purge is given."""
    if purge and not yes:
        listed = ", ".join(names)
        confirm(f"Delete all keys, events and messages of {listed}?", f"purging {listed} cannot be undone")

    async def send(actors: Actors) -> Removed:
        removed = [name for name in names if await actors[name]._remove(purge=purge)]  # noqa: SLF001 - `remove` raises
        return Removed(removed, [name for name in names if name not in removed])

    return _with_actors(options, send, waits=purge)


rm = copy.copy(remove)
rm.name = "rm"
rm.short_help = "The same as remove."
rm.epilog = "Example: ww actor rm Cart"
