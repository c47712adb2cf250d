"""A local three-member etcd cluster for benchmarks."""

import asyncio
import contextlib
import json
import shutil
import socket
import subprocess

BINARY = shutil.which("etcd")


def free_port():
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        return sock.getsockname()[1]


class Etcd:
    """Three etcd members with their data in one folder."""

    def __init__(self, folder):
        self.folder = folder
        self.processes = {}
        self.ports = {}

    async def start(self):
        peers = {one: free_port() for one in (1, 2, 3)}
        cluster = ",".join(f"m{one}=http://127.0.0.1:{port}" for one, port in peers.items())
        for one, peer in peers.items():
            port = self.ports[one] = free_port()
            self.processes[one] = subprocess.Popen(
                [
                    BINARY, "--name", f"m{one}", "--data-dir", str(self.folder / f"m{one}"),
                    "--listen-peer-urls", f"http://127.0.0.1:{peer}",
                    "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
                    "--listen-client-urls", f"http://127.0.0.1:{port}",
                    "--advertise-client-urls", f"http://127.0.0.1:{port}",
                    "--initial-cluster", cluster, "--initial-cluster-state", "new",
                    "--log-level", "error",
                ],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )  # fmt: skip

    async def leader(self):
        """Wait for a leader, and return its client port."""
        while True:
            for port in self.ports.values():
                with contextlib.suppress(OSError, ValueError, asyncio.IncompleteReadError):
                    reader, writer = await asyncio.open_connection("127.0.0.1", port)
                    writer.write(
                        b"POST /v3/maintenance/status HTTP/1.0\r\nHost: etcd\r\nContent-Length: 2\r\n\r\n{}"
                    )
                    answer = json.loads((await reader.read()).partition(b"\r\n\r\n")[2])
                    writer.close()
                    if answer.get("leader") and answer["leader"] == answer["header"]["member_id"]:
                        return port
            await asyncio.sleep(0.1)

    def close(self):
        for process in self.processes.values():
            process.kill()
            process.wait()
