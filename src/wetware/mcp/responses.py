"""Translates a step into a tool result of the Model Context Protocol.

Invariants:

1. The first block is a JSON object. Text is cut inside its fields.
2. A response is bounded. Files and pictures that do not fit become resources, which the response names.
3. Resources in memory take at most `MAX_RESOURCE_BYTES`; the oldest are dropped first.
"""

from __future__ import annotations

import base64
import json
import secrets
from collections import OrderedDict
from typing import TYPE_CHECKING, Final, Protocol

from mcp.server.lowlevel.helper_types import ReadResourceContents
from mcp.types import (
    CallToolResult,
    ContentBlock,
    EmbeddedResource,
    ImageContent,
    ResourceLink,
    TextContent,
    TextResourceContents,
)

from wetware.agents.answers import Attachment, as_shown, attachments_of, fit_texts, format_value
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.agents.async_session import Step

__all__ = ["RESOURCE_PREFIX", "ResourceStore", "Resources", "resource_contents", "response", "with_field"]

RESOURCE_PREFIX: Final = "wetware://files/"
MAX_RESOURCE_BYTES: Final = 128 << 20
_RESOURCE_OVERHEAD_BYTES: Final = 500
"""Charged for each resource, or there could be any number of empty ones."""
_MAX_INLINE_CHARACTERS: Final = 20_000
"""For all files and SVG pictures of a response together."""
_MAX_PICTURES: Final = 20
_MAX_LINKS: Final = 20
_BITMAP_TYPES: Final = ("image/png", "image/jpeg", "image/gif", "image/webp")


class ResourceStore(Protocol):
    """The files and pictures that recent responses have linked to."""

    async def add(self, attachments: Sequence[Attachment]) -> list[str]:
        """Store attachments, and return their keys. Raises `WetwareError`."""

    async def find(self, key: str) -> Attachment | None:
        """Return an attachment, unless it has expired."""


class Resources:
    """A `ResourceStore` in memory."""

    def __init__(self) -> None:
        self._by_key: OrderedDict[str, Attachment] = OrderedDict()
        self._size = 0

    async def add(self, attachments: Sequence[Attachment]) -> list[str]:
        """See `ResourceStore.add`."""
        # A counter would reuse keys after a restart.
        added = {secrets.token_hex(12): each for each in attachments}
        self._by_key.update(added)
        self._size += sum(map(_charged_bytes, attachments))
        while self._size > MAX_RESOURCE_BYTES:
            self._size -= _charged_bytes(self._by_key.popitem(last=False)[1])
        return list(added)

    async def find(self, key: str) -> Attachment | None:
        """See `ResourceStore.find`."""
        return self._by_key.get(key)


def resource_contents(attachment: Attachment) -> ReadResourceContents:
    """Return an attachment as text, or as bytes if it is binary."""
    content = _text_if_possible(attachment.content)
    is_binary = _is_binary_file(attachment, content)
    return ReadResourceContents(attachment.content if is_binary else content, attachment.media_type)


def _charged_bytes(attachment: Attachment) -> int:
    return attachment.size + len(attachment.name) + _RESOURCE_OVERHEAD_BYTES


def _text_if_possible(content: bytes) -> str | bytes:
    try:
        return content.decode()
    except UnicodeDecodeError:
        return content


def _is_binary_file(attachment: Attachment, decoded: str | bytes) -> bool:
    return not attachment.is_displayed and (isinstance(decoded, bytes) or "\0" in decoded)


class _Attached:
    """A step's attachments, divided among the parts of a response."""

    def __init__(self, attachments: list[Attachment]) -> None:
        self.files: dict[str, str] = {}
        self.files_base64: dict[str, str] = {}
        self.pictures: list[ContentBlock] = []
        self._room = _MAX_INLINE_CHARACTERS
        self.left_over: list[Attachment] = []
        binary = []  # text comes first: a model can read it
        for each in attachments:
            if not each.is_displayed and each.size > _MAX_INLINE_CHARACTERS:  # it stays unread
                self.left_over.append(each)
                continue
            content = each.content if each.is_displayed else _text_if_possible(each.content)
            if _is_binary_file(each, content):
                binary.append((each, content))
            elif not (self._add_picture(each) if each.is_displayed else self._add_file(each, content)):
                self.left_over.append(each)
        self.left_over += [each for each, content in binary if not self._add_file(each, content)]

    def _take_room(self, name: str, text: str) -> bool:
        size = len(json.dumps({name: text}, ensure_ascii=False))
        if size > self._room:
            return False
        self._room -= size
        return True

    def _add_file(self, file: Attachment, content: str | bytes) -> bool:
        if file.size > self._room:
            return False
        field = self.files
        if isinstance(content, bytes):
            content, field = base64.b64encode(content).decode(), self.files_base64
        if fits := self._take_room(file.name, content):
            field[file.name] = content
        return fits

    def _add_picture(self, picture: Attachment) -> bool:
        if len(self.pictures) >= _MAX_PICTURES:
            return False
        if picture.media_type in _BITMAP_TYPES:
            data = base64.b64encode(picture.content).decode()
            self.pictures.append(ImageContent(data=data, mime_type=picture.media_type))
            return True
        text = picture.content.decode(errors="replace")  # models reject SVG as an image
        if fits := picture.media_type == "image/svg+xml" and self._take_room("", text):
            resource = TextResourceContents(uri="snippet:display", mime_type=picture.media_type, text=text)
            self.pictures.append(EmbeddedResource(resource=resource))
        return fits


async def _link(
    attachments: list[Attachment], resources: ResourceStore
) -> tuple[list[ResourceLink], dict[str, object]]:
    """Store attachments. Return links to the first ones, and the fields that name all of them."""
    uris = [RESOURCE_PREFIX + key for key in await resources.add(attachments)] if attachments else []
    stored = list(zip(attachments, uris, strict=True))
    links = [
        ResourceLink(uri=uri, name=each.name, mime_type=each.media_type, size=each.size)
        for each, uri in stored[:_MAX_LINKS]
    ]
    entries = [(each.name, {"uri": uri, "size": each.size}) for each, uri in stored]
    fields: dict[str, object] = {"resources": dict(entries[:_MAX_LINKS])}
    if more := dict(entries[_MAX_LINKS:]):
        (key,) = await resources.add(
            [Attachment("index.json", "application/json", json.dumps(more).encode())]
        )
        fields["more_resources"] = {"count": len(more), "uri": RESOURCE_PREFIX + key}
    return links, fields


async def response(step: Step, resources: ResourceStore) -> CallToolResult:
    """Build the response to a step, and add to `resources` what does not fit into it."""
    result = as_shown(step.result)
    attached = _Attached(attachments_of(result))
    try:
        links, linked = await _link(attached.left_over, resources)
    except WetwareError as error:  # the code has run, so the model still needs its output
        links, linked = [], {"lost_resources": {"count": len(attached.left_over), "reason": str(error)}}
    texts = fit_texts(str(result.reason), result.stdout, result.stderr, format_value(result), step.notice)
    fields: dict[str, object] = {
        **dict(zip(("end", "stdout", "stderr", "value", "session"), texts, strict=True)),
        "files": attached.files,
        "files_base64": attached.files_base64,
        **linked,
    }
    described = {name: what for name, what in fields.items() if what}
    return CallToolResult(
        content=[TextContent(text=json.dumps(described, ensure_ascii=False)), *attached.pictures, *links],
        structured_content=described,
        is_error=not result.ok,
    )


def with_field(result: CallToolResult, name: str, value: object) -> CallToolResult:
    """Add a field to both forms of what `response` has returned."""
    described = {**result.structured_content, name: value}
    content = [TextContent(text=json.dumps(described, ensure_ascii=False)), *result.content[1:]]
    return result.model_copy(update={"content": content, "structured_content": described})
