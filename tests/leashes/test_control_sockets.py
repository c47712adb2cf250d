"""The control sockets through which `ww approve` reaches local programs."""

import socket

from wetware.leashes.approvals.control_sockets import ControlConnections, listen_on_control_socket


async def test_client_does_not_remove_a_socket_that_is_bound_but_not_yet_listening(tmp_path, monkeypatch):
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path))

    class SlowVat:
        async def listen_unix(self, path):
            listener.bind(path)
            async with ControlConnections() as client:
                assert await client.rescan() == {}
            listener.listen()

    with socket.socket(socket.AF_UNIX) as listener:
        async with listen_on_control_socket(SlowVat()):
            assert [path.suffix for path in (tmp_path / "programs").iterdir()] == [".sock"]
    assert list((tmp_path / "programs").iterdir()) == []
