"""A private etcd server on loopback, if etcd is installed."""

import asyncio
import contextlib
import importlib.util
import os
import shutil
import signal
from functools import partial
from typing import NamedTuple

import pytest
from certificates import make_certificate
from ports import reserve_port

ETCD = shutil.which("etcd")
HAS_ETCD = ETCD is not None and importlib.util.find_spec("aetcd") is not None


@contextlib.asynccontextmanager
async def etcd_server(folder, *words, scheme="http"):
    """Run etcd with its data in a folder, and yield the client port."""
    port, peers = reserve_port(), reserve_port()
    mine = f"{scheme}://127.0.0.1:{port}"
    process = await asyncio.create_subprocess_exec(
        *(ETCD, "--data-dir", str(folder), "--log-level", "error", "--unsafe-no-fsync"),
        *("--listen-client-urls", mine, "--advertise-client-urls", mine),
        *("--listen-peer-urls", f"http://127.0.0.1:{peers}"),
        *("--initial-advertise-peer-urls", f"http://127.0.0.1:{peers}"),
        *("--initial-cluster", f"default=http://127.0.0.1:{peers}"),
        *words,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.DEVNULL,
    )
    try:
        while True:
            with contextlib.suppress(OSError):
                _, writer = await asyncio.open_connection("127.0.0.1", port)
                writer.close()
                break
            assert process.returncode is None, "etcd has ended"
            await asyncio.sleep(0.05)
        yield port
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()


class EtcdCluster(NamedTuple):
    """Three members: their processes and endpoints, and the query string with the client's TLS files."""

    processes: list
    endpoints: list
    files: str
    isolated: set
    """The indexes of the members that cannot reach the others; needs `etcd_cluster(proxied=True)`."""

    def address(self, *endpoints, user="ada"):
        """Return the address for `--store`; by default with all members."""
        return f"etcd://{user}:pw@{','.join(endpoints or self.endpoints)}{self.files}"

    def freeze(self, index):
        """Stop a member with SIGSTOP. Its threads keep serving until one of them has handled the signal."""
        self.processes[index].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.processes[index].pid, os.WSTOPPED)


@contextlib.asynccontextmanager
async def etcd_cluster(folder, *, token_ttl="1h", proxied=False):
    """Run three members with TLS and JWT logins. The user `ada` has rights to `wetware/` only."""
    certificate, key, secret = folder / "cert.pem", folder / "key.pem", folder / "jwt.key"
    for path, content in zip((certificate, key), make_certificate("localhost"), strict=True):
        path.write_bytes(content)
    secret.write_text("a key for tests")
    ports = [reserve_port() for _ in range(6)]
    peers = {name: f"http://127.0.0.1:{ports.pop()}" for name in "abc"}
    cluster = EtcdCluster([], [f"localhost:{port}" for port in ports], f"?ca={certificate}", set())
    listening, proxies = dict(peers), _PeerProxies(cluster.isolated)
    try:
        for name, url in listening.items() if proxied else ():
            peers[name] = await proxies.add(int(url.rpartition(":")[2]))
        for (name, peer), port in zip(peers.items(), ports, strict=True):
            mine = f"https://127.0.0.1:{port}"
            process = await asyncio.create_subprocess_exec(
                *(ETCD, "--name", name, "--data-dir", folder / name, "--unsafe-no-fsync"),
                *("--listen-client-urls", mine, "--advertise-client-urls", mine),
                *("--listen-peer-urls", listening[name], "--initial-advertise-peer-urls", peer),
                *("--initial-cluster", ",".join(map("=".join, peers.items()))),
                *("--cert-file", certificate, "--key-file", key, "--bcrypt-cost", "4"),
                *("--auth-token", f"jwt,priv-key={secret},sign-method=HS256,ttl={token_ttl}"),
                stdout=asyncio.subprocess.DEVNULL,
                stderr=asyncio.subprocess.DEVNULL,
            )
            cluster.processes.append(process)
        await _enable_logins(cluster.endpoints, certificate.read_bytes())
        yield cluster
    finally:
        for process in cluster.processes:
            if process.returncode is None:
                process.kill()
            await process.wait()
        await proxies.close()


class _PeerProxies:
    """TCP proxies in front of the members' peer ports. They hold back all traffic of isolated members."""

    def __init__(self, isolated):
        self._isolated, self._urls, self._servers, self._tasks = isolated, [], [], set()

    async def add(self, port):
        """Start the proxy of the next member, and return its URL."""
        server = await asyncio.start_server(partial(self._accept, len(self._urls), port), "127.0.0.1", 0)
        self._servers.append(server)
        self._urls.append(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
        return self._urls[-1]

    def _accept(self, member, port, reader, writer):
        task = asyncio.create_task(self._serve({member}, port, reader, writer))
        task.add_done_callback(lambda _: writer.close())
        self._tasks.add(task)

    async def _serve(self, ends, port, reader, writer):
        async def copy(source, target):
            with contextlib.suppress(OSError), contextlib.closing(target):
                while data := await source.read(1 << 16):
                    # A member names its own URL in a header of each request.
                    ends.update(n for n, url in enumerate(self._urls) if f"urls: {url}\r".encode() in data)
                    while ends & self._isolated:  # noqa: ASYNC110 - the test changes the set
                        await asyncio.sleep(0.1)
                    target.write(data)

        with contextlib.suppress(OSError):
            responses, requests = await asyncio.open_connection("127.0.0.1", port)
            with contextlib.closing(requests):
                await asyncio.gather(copy(reader, requests), copy(responses, writer))

    async def close(self):
        for server in self._servers:
            server.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def _enable_logins(endpoints, certificate):
    import grpc.aio
    from aetcd import rpc

    options = [("grpc.max_reconnect_backoff_ms", 200), ("grpc.initial_reconnect_backoff_ms", 100)]
    async with contextlib.AsyncExitStack() as stack, asyncio.timeout(60):
        members = []
        for endpoint in endpoints:
            channel = grpc.aio.secure_channel(endpoint, grpc.ssl_channel_credentials(certificate), options)
            await stack.enter_async_context(channel)
            members.append(rpc.KVStub(channel))
            await members[-1].Range(rpc.RangeRequest(key=b"x"), wait_for_ready=True)
        auth = rpc.AuthStub(channel)
        for user in ("root", "ada"):
            await auth.UserAdd(rpc.AuthUserAddRequest(name=user, password="pw"))
            await auth.RoleAdd(rpc.AuthRoleAddRequest(name=user))
            await auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=user, role=user))
        rights = rpc.Permission(permType=rpc.Permission.READWRITE, key=b"wetware/", range_end=b"wetware0")
        await auth.RoleGrantPermission(rpc.AuthRoleGrantPermissionRequest(name="ada", perm=rights))
        await auth.AuthEnable(rpc.AuthEnableRequest())
        for member in members:  # a linearizable read waits until the member has applied the change
            with pytest.raises(grpc.aio.AioRpcError, match="user name is empty"):
                await member.Range(rpc.RangeRequest(key=b"x"))
