"""A worker's calls to the installer are hostile input."""

import asyncio
import socket
from types import SimpleNamespace

import pytest

from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.base.values import plain_data
from wetware.host.import_calls import ImportCalls
from wetware.sandbox.installer import Installer
from wetware.spawn.calls.host_objects import as_capability
from wetware.wasm.isolation.sandbox_messages import ToNode
from wetware.wasm.isolation.sandbox_server import SandboxServer
from wetware.wasm.limits import Limits


def call(method, *arguments):
    return method + b"\0" + plain_data.encode([list(arguments), {}])


MALFORMED = {
    "empty": b"",
    "no arguments": b"fetch",
    "not text": call(b"\xff\xfe"),
    "private method": call(b"_prepare", []),
    "truncated": call(b"fetch", ["listed"], [])[:-2],
    "not a pair": b"fetch\0" + plain_data.encode(7),
    "wrong type": call(b"fetch", [7], []),
    "option as a name": call(b"fetch", ["--pre"], []),
    "option as a constraint": call(b"fetch_wheels", ["listed"], ["-r other"], []),
    "unlisted package": call(b"fetch", ["other"], []),
}


@pytest.mark.guarantee("installing-packages")
@pytest.mark.parametrize("case", MALFORMED)
async def test_malformed_call_to_the_installer_is_refused_and_downloads_nothing(case, monkeypatch, caplog):
    downloads, replies = [], asyncio.Queue()
    monkeypatch.setattr("wetware.sandbox.installer._download_in_turn", downloads.append)
    buffers = SimpleNamespace(add_source=lambda _: id)
    root = SimpleNamespace(limits=Limits(), ending=None, usages=(), charge_for=id, buffers=buffers)
    calls = ImportCalls(root, {INSTALLER_NAME: as_capability(Installer(["listed"]))})
    host = SimpleNamespace(
        call_installer=lambda request, _: calls.start(request, replies.put_nowait),
        close=calls.close,
    )
    own, worker = socket.socketpair()
    with worker:
        server = SandboxServer(root, own, host)
        answers = []
        for content in MALFORMED[case], call(b"read", 0):
            server._handle(ToNode.CALL, 43, INSTALLER_NAME.encode() + b"\0" + content)
            answers.append(await replies.get())
        server.close()
    assert [each[0] for each in answers] == ["x", "r"]  # an exception, and a result
    assert (downloads, caplog.records) == ([], [])
