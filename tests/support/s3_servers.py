"""S3 servers on loopback: a small one in this process that can fail on request, and SeaweedFS."""

import asyncio
import contextlib
import json
import os
import re
import shutil
from urllib.parse import parse_qs, unquote, urlsplit

from ports import reserve_port

ACCESS_KEY, SECRET_KEY, SESSION_TOKEN = "AKIATESTACCESSKEY", "test-secret-key", "test-session-token"
WEED = shutil.which("weed")


def s3_environment(endpoint):
    """Return all variables that a client needs. Without them, it would ask a cloud's metadata address."""
    return {
        "AWS_ENDPOINT": endpoint,
        "AWS_METADATA_ENDPOINT": endpoint,
        "AWS_ALLOW_HTTP": "true",
        "AWS_ACCESS_KEY_ID": ACCESS_KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
    }


def use_endpoint(monkeypatch, endpoint):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    for name, value in s3_environment(endpoint).items():
        monkeypatch.setenv(name, value)


class FakeS3:
    """Serves buckets from memory.

    Attributes:
        objects: the contents, by `BUCKET/KEY`.
        requests: the method and the path of each request.
        failure: a status and an error code with which to answer all requests.
        responding: while it is clear, requests wait.
        waiting: the number of requests that do.
    """

    def __init__(self, buckets=("blobs", "other")):
        self.buckets = buckets
        self.objects, self.requests, self.failure = {}, [], None
        self.responding, self.waiting = asyncio.Event(), 0
        self.responding.set()
        self.tasks = set()

    def parts(self):
        """Return the objects that hold parts of blobs."""
        return {key: content for key, content in self.objects.items() if re.search(r"/[0-9a-f]{32}$", key)}

    @contextlib.asynccontextmanager
    async def serving(self, host, port):
        """Listen at an address, and yield the port."""
        server = await asyncio.start_server(self.accept, host, port, limit=1 << 20)
        try:
            yield server.sockets[0].getsockname()[1]
        finally:
            server.close()
            for task in self.tasks:
                task.cancel()
            await asyncio.gather(*self.tasks, return_exceptions=True)

    def accept(self, reader, writer):
        self.tasks.add(task := asyncio.create_task(self._serve(reader, writer)))
        task.add_done_callback(lambda _: writer.close())

    async def _serve(self, reader, writer):
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while True:
                first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().splitlines()
                headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
                method, target, _ = first.split()
                body = await reader.readexactly(int(headers.get("content-length", 0)))
                self.requests.append((method, target))
                self.waiting += 1
                await self.responding.wait()
                self.waiting -= 1
                status, content, more = self._respond(method, urlsplit(target), headers, body)
                writer.write(
                    f'HTTP/1.1 {status} X\r\nContent-Length: {len(content)}\r\nETag: "1"\r\n{more}'
                    "Last-Modified: Tue, 01 Jan 2030 00:00:00 GMT\r\n\r\n".encode()
                )
                writer.write(b"" if method == "HEAD" else content)

    def _respond(self, method, url, headers, body):
        def error(status, code):  # like S3, which quotes the credentials
            details = f"{headers.get('authorization')} {headers.get('x-amz-security-token')}"
            return status, f"<Error><Code>{code}</Code><Message>{details}</Message></Error>".encode(), ""

        path, query = unquote(url.path).strip("/"), parse_qs(url.query, keep_blank_values=True)
        if self.failure:
            return error(*self.failure)
        if ACCESS_KEY not in headers.get("authorization", ""):
            return error(403, "InvalidAccessKeyId")
        if path.partition("/")[0] not in self.buckets:
            return error(404, "NoSuchBucket")
        if "list-type" in query:
            prefix = query.get("prefix", [""])[0]
            found = (re.match(rf"{path}/({re.escape(prefix)}[^/]+/)", key) for key in self.objects)
            folders = {each[1] for each in found if each}
            listed = "".join(f"<CommonPrefixes><Prefix>{each}</Prefix></CommonPrefixes>" for each in folders)
            return 200, f"<ListBucketResult>{listed}</ListBucketResult>".encode(), ""
        if "delete" in query:
            keys = re.findall(r"<Key>(.*?)</Key>", body.decode())
            for key in keys:
                self.objects.pop(f"{path}/{key}", None)
            listed = "".join(f"<Deleted><Key>{key}</Key></Deleted>" for key in keys)
            return 200, f"<DeleteResult>{listed}</DeleteResult>".encode(), ""
        if method == "PUT":
            self.objects[path] = body
            return 200, b"", ""
        if (content := self.objects.get(path)) is None:
            return error(404, "NoSuchKey")
        if "range" not in headers:
            return 200, content, ""
        start, last = map(int, headers["range"].removeprefix("bytes=").split("-"))
        if not (some := content[start : last + 1]):
            return error(416, "InvalidRange")
        return 206, some, f"Content-Range: bytes {start}-{start + len(some) - 1}/{len(content)}\r\n"


@contextlib.asynccontextmanager
async def fake_s3(monkeypatch):
    """Run a `FakeS3`, and point the environment to it."""
    s3 = FakeS3()
    async with s3.serving("127.0.0.1", 0) as port:
        use_endpoint(monkeypatch, f"http://127.0.0.1:{port}")
        yield s3


@contextlib.asynccontextmanager
async def seaweedfs(folder, *options):
    """Run SeaweedFS with the bucket `blobs`, and yield its endpoint."""
    folder.mkdir()
    credentials = [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]
    identity = {"name": "test", "credentials": credentials, "actions": ["Read", "Write", "List"]}
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    parts = "master", "volume", "filer", "s3"
    ports = {f"{part}.port{kind}": reserve_port() for part in parts for kind in ("", ".grpc")}

    async def weed(*words, stdin=asyncio.subprocess.DEVNULL):
        with (folder / "log").open("a") as log:
            return await asyncio.create_subprocess_exec(
                WEED, *words, stdin=stdin, stdout=log, stderr=log, cwd=folder
            )

    server = await weed(
        *("server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"),
        *("-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock"),
        *("-filer.localSocket=filer.sock", "-master.volumeSizeLimitMB=256", "-volume.max=30"),
        "-volume.minFreeSpace=0",
        *options,
        *(f"-{name}={port}" for name, port in ports.items()),
    )
    try:
        while True:
            with contextlib.suppress(OSError):
                (await asyncio.open_connection("127.0.0.1", ports["s3.port"]))[1].close()
                break
            assert server.returncode is None, (folder / "log").read_text()[-2000:]
            await asyncio.sleep(0.1)
        master = f"-master=127.0.0.1:{ports['master.port']}.{ports['master.port.grpc']}"
        filer = f"-filer=127.0.0.1:{ports['filer.port']}.{ports['filer.port.grpc']}"
        shell = await weed("shell", master, filer, stdin=asyncio.subprocess.PIPE)
        await shell.communicate(b"s3.bucket.create -name blobs\n")
        yield f"http://127.0.0.1:{ports['s3.port']}"
    finally:
        if server.returncode is None:
            server.kill()
        await server.wait()
