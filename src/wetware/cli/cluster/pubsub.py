"""`ww cluster publish` and `ww cluster subscribe`: use pub/sub topics from the shell."""

from __future__ import annotations

import asyncio
import codecs
import json
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.plurals import pluralize
from wetware.cli.app import JSON_FLAG_KEY, json_option
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.results import SilentResult

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from wetware.client.remote import RemoteNode
    from wetware.services.pubsub.topic import ReceivedMessage

__all__ = ["MessageCount", "publish", "subscribe"]

_STARTS_OF_MARKS = {
    mark[:size]
    for mark in (codecs.BOM_UTF8, codecs.BOM_UTF16_BE, codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE)
    for size in range(len(mark))
}
MAX_LINE_BYTES = 1 << 20
"""The maximum length of a line of stdin, which is the maximum message size."""


@dataclass(frozen=True, slots=True)
class MessageCount(SilentResult):
    """The number of messages that were published or received."""

    topic: str
    count: int
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def to_json(self) -> dict[str, object]:
        """Return the topic and the count."""
        return {"topic": self.topic, "messages": self.count}


@click.command(
    short_help="Publish messages to a topic.", epilog='Example: ww cluster publish news "it rains"'
)
@click.argument("topic")
@click.argument("messages", nargs=-1)
@client_options
@json_option
def publish(*, topic: str, messages: tuple[str, ...], **options: Any) -> MessageCount:
    """Publish MESSAGES to TOPIC. Without MESSAGES, publish each line of stdin as it arrives."""
    return asyncio.run(_publish(topic, messages, options))


async def _publish(name: str, messages: Sequence[str], options: dict[str, Any]) -> MessageCount:
    from wetware.services.pubsub.topic import join, router_of

    count = 0
    async with cluster_connection(**options) as client:
        topic = await join(router_of(client.session), name)
        if messages:
            await topic.publish(*(message.encode(errors="surrogateescape") for message in messages))
            count = len(messages)
        else:
            async for line in _stdin_lines():
                await topic.publish(line)
                count += 1
        await topic.drain()
    return MessageCount(name, count)


async def _stdin_lines() -> AsyncIterator[bytes]:
    """Yield the lines of stdin without their line endings."""
    rest = b""
    async for chunk in _stdin_chunks():
        *lines, rest = (rest + chunk).split(b"\n")
        for line in lines:
            yield line.removesuffix(b"\r")
        if len(rest) > MAX_LINE_BYTES:
            raise click.UsageError(
                f"a line of stdin exceeds the maximum message size ({MAX_LINE_BYTES} bytes)"
            )
    if rest:
        yield rest


async def _stdin_chunks() -> AsyncIterator[bytes]:
    """Yield stdin, as UTF-8 if it has a byte-order mark. Other input may be binary, and is unchanged."""
    from wetware.cli.local_input import read_chunks

    chunks = aiter(read_chunks())
    first = b""
    while first in _STARTS_OF_MARKS and (chunk := await anext(chunks, b"")):
        first += chunk
    encoding = json.detect_encoding(first)
    is_wide = encoding in {"utf-16", "utf-32"}
    decoder = codecs.getincrementaldecoder(encoding)("replace")
    yield decoder.decode(first).encode() if is_wide else first.removeprefix(codecs.BOM_UTF8)
    async for chunk in chunks:
        yield decoder.decode(chunk).encode() if is_wide else chunk
    yield decoder.decode(b"", final=True).encode()


@click.command(
    short_help="Print the messages published to a topic.", epilog="Example: ww cluster subscribe news"
)
@click.argument("topic")
@click.option("--count", type=click.IntRange(1), metavar="N", help="Exit after this many messages.")
@click.option("--raw-output", is_flag=True, help="Pass escape sequences through to the terminal.")
@client_options
@json_option
@click.pass_context
def subscribe(
    ctx: click.Context, /, *, topic: str, count: int | None, raw_output: bool, **options: Any
) -> MessageCount | None:
    """Print new messages published to TOPIC, one per line, until Ctrl-C.

    If this subscriber falls behind, dropped messages are counted on stderr. --json prints one object per
    line, with `content` (or `base64` for binary data), `node`, and the number of messages `lost` before it.
    """
    as_json = bool(ctx.meta.pop(JSON_FLAG_KEY, False))  # messages are printed as JSON, but no summary follows
    return asyncio.run(_subscribe(topic, count, as_json, raw_output, options))


async def _subscribe(
    name: str, count: int | None, as_json: bool, raw: bool, options: dict[str, Any]
) -> MessageCount:
    from wetware.cli.render import note
    from wetware.cli.streams import Destination
    from wetware.services.pubsub.topic import join, router_of

    destination = Destination(sys.stdout.buffer, raw=raw)
    received, subscribed = 0, False

    async def follow(node: RemoteNode) -> None:
        nonlocal received, subscribed
        topic = await join(router_of(node.session), name)
        async with topic.subscribe(buffer=8192) as messages:
            note(
                f"the node was lost; resubscribed through {node.name}, so messages may be missing here"
                if subscribed
                else f"subscribed to {name}"
            )
            subscribed = True
            async for message in messages:
                if as_json:
                    destination.write(json.dumps(_message_as_json(message)).encode() + b"\n")
                else:
                    if message.lost:
                        note(f"{pluralize(message.lost, 'message is', 'messages are')} missing here")
                    destination.write(message.content + b"\n")
                received += 1
                if received == count:
                    break

    async with cluster_connection(reconnect=True, **options) as client:
        await client.repeat(follow)
    return MessageCount(name, received)


def _message_as_json(message: ReceivedMessage) -> dict[str, object]:
    content: dict[str, object]
    try:
        content = {"content": message.content.decode()}
    except UnicodeDecodeError:
        import base64

        content = {"base64": base64.b64encode(message.content).decode()}
    return {**content, "node": str(message.node), "lost": message.lost}
