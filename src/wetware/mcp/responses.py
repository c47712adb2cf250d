"""Translates a step into a tool result of the Model Context Protocol.

Invariants:

1. The first block is a JSON object. Text is cut inside its fields.
2. A response is bounded. Files and pictures that do not fit become resources, which the response names.
3. Resources take at most `MAX_RESOURCE_BYTES`; the oldest are dropped first.
"""

from __future__ import annotations

import base64
import json
import secrets
from collections import OrderedDict
from typing import TYPE_CHECKING, Final

from mcp.server.lowlevel.helper_types import ReadResourceContents
from mcp.server.mcpserver.exceptions import ResourceNotFoundError
from mcp.types import (
    CallToolResult,
    ContentBlock,
    EmbeddedResource,
    ImageContent,
    ResourceLink,
    TextContent,
    TextResourceContents,
)

from wetware.agents.answers import Attachment, attachments_of, fit_texts, format_value

if TYPE_CHECKING:
    from wetware.agents.async_session import Step

__all__ = ["RESOURCE_PREFIX", "Resources", "response"]

RESOURCE_PREFIX: Final = "wetware://files/"
MAX_RESOURCE_BYTES: Final = 128 << 20
_RESOURCE_OVERHEAD_BYTES: Final = 500
"""Charged for each resource, or there could be any number of empty ones."""
_MAX_INLINE_CHARACTERS: Final = 20_000
"""For all files and SVG pictures of a response together."""
_MAX_PICTURES: Final = 20
_MAX_LINKS: Final = 20
_BITMAP_TYPES: Final = ("image/png", "image/jpeg", "image/gif", "image/webp")


class Resources:
    """The files and pictures that recent responses have linked to."""

    def __init__(self) -> None:
        self._by_uri: OrderedDict[str, Attachment] = OrderedDict()
        self._size = 0

    def add(self, attachment: Attachment) -> str:
        """Keep an attachment, and return its URI."""
        uri = RESOURCE_PREFIX + secrets.token_hex(12)  # a counter would reuse URIs after a restart
        self._by_uri[uri] = attachment
        self._size += _charged_bytes(attachment)
        while self._size > MAX_RESOURCE_BYTES:
            self._size -= _charged_bytes(self._by_uri.popitem(last=False)[1])
        return uri

    def read(self, uri: str) -> ReadResourceContents:
        """Return the content of a resource. Raises `ResourceNotFoundError`."""
        if (found := self._by_uri.get(uri)) is None:
            raise ResourceNotFoundError(f"the resource {uri[:100]!r} has expired: write the file again")
        content = found.content if _is_binary_file(found) else _text_if_possible(found.content)
        return ReadResourceContents(content, found.media_type)


def _charged_bytes(attachment: Attachment) -> int:
    return len(attachment.content) + len(attachment.name) + _RESOURCE_OVERHEAD_BYTES


def _text_if_possible(content: bytes) -> str | bytes:
    try:
        return content.decode()
    except UnicodeDecodeError:
        return content


def _is_binary_file(attachment: Attachment) -> bool:
    content = attachment.content
    return not attachment.is_displayed and (b"\0" in content or isinstance(_text_if_possible(content), bytes))


class _Attached:
    """A step's attachments, divided among the parts of a response."""

    def __init__(self, attachments: list[Attachment]) -> None:
        self.files: dict[str, str] = {}
        self.files_base64: dict[str, str] = {}
        self.pictures: list[ContentBlock] = []
        self._room = _MAX_INLINE_CHARACTERS
        self.left_over = [
            each
            for each in sorted(attachments, key=_is_binary_file)  # text comes first: a model can read it
            if not (self._add_picture if each.is_displayed else self._add_file)(each)
        ]

    def _take_room(self, name: str, text: str) -> bool:
        size = len(json.dumps({name: text}, ensure_ascii=False))
        if size > self._room:
            return False
        self._room -= size
        return True

    def _add_file(self, file: Attachment) -> bool:
        if len(file.content) > self._room:
            return False
        content, field = _text_if_possible(file.content), self.files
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


def response(step: Step, resources: Resources) -> CallToolResult:
    """Build the response to a step, and add to `resources` what does not fit into it."""
    result = step.result
    attached = _Attached(attachments_of(result))
    links = [
        ResourceLink(
            uri=resources.add(each), name=each.name, mime_type=each.media_type, size=len(each.content)
        )
        for each in attached.left_over[:_MAX_LINKS]
    ]
    texts = fit_texts(str(result.reason), result.stdout, result.stderr, format_value(result), step.notice)
    fields: dict[str, object] = {
        **dict(zip(("end", "stdout", "stderr", "value", "session"), texts, strict=True)),
        "files": attached.files,
        "files_base64": attached.files_base64,
        "resources": {link.name: {"uri": link.uri, "size": link.size} for link in links},
    }
    if more := attached.left_over[_MAX_LINKS:]:
        index = {each.name: {"uri": resources.add(each), "size": len(each.content)} for each in more}
        uri = resources.add(Attachment("index.json", "application/json", json.dumps(index).encode()))
        fields["more_resources"] = {"count": len(more), "uri": uri}
    described = {name: what for name, what in fields.items() if what}
    return CallToolResult(
        content=[TextContent(text=json.dumps(described, ensure_ascii=False)), *attached.pictures, *links],
        structured_content=described,
        is_error=not result.ok,
    )
