"""Real servers on loopback that offer TLS.

Each takes a file with its certificate and key, and yields its ports by name. The user is `app`.
"""

import asyncio
import contextlib
import os
import shutil
import signal
import ssl
import subprocess
import tempfile
from functools import partial
from pathlib import Path

import pytest
from ports import reserve_port
from s3_servers import seaweedfs

PASSWORD = "pw"
_USER = "nobody" if os.getuid() == 0 else None  # the databases refuse to run as root


def _program(name):
    places = [os.environ["PATH"], "/usr/sbin", *map(str, Path("/usr/lib/postgresql").glob("*/bin"))]
    return shutil.which(name, path=os.pathsep.join(places)) or pytest.skip(f"{name} is not installed")


@contextlib.contextmanager
def _folder_with(identity):
    with tempfile.TemporaryDirectory() as folder:
        Path(shutil.copy(identity, f"{folder}/own.pem")).chmod(0o600)
        if _USER:
            shutil.chown(folder, _USER)
            shutil.chown(f"{folder}/own.pem", _USER)
        yield Path(folder)


@contextlib.asynccontextmanager
async def _running(folder, *command, ready, user=_USER, stop=signal.SIGKILL):
    log = folder / "log"
    with log.open("w") as file:
        process = await asyncio.create_subprocess_exec(
            *command, stdout=file, stderr=file, cwd=folder, user=user
        )
    try:
        while ready not in log.read_text():
            assert process.returncode is None, log.read_text()
            await asyncio.sleep(0.05)
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.send_signal(stop)
        await process.wait()


@contextlib.asynccontextmanager
async def postgresql(identity):
    port = reserve_port()
    with _folder_with(identity) as folder:
        run = partial(
            asyncio.to_thread, subprocess.run, cwd=folder, user=_USER, check=True, stdout=subprocess.DEVNULL
        )
        (folder / "password").write_text(PASSWORD)
        await run(
            [
                _program("initdb"),
                "-N",
                "-Uapp",
                "-Ascram-sha-256",
                "--pwfile=password",
                "--no-locale",
                "-EUTF8",
                "data",
            ]
        )
        await run(
            [_program("postgres"), "--single", "-F", "-Ddata", "postgres"], input=b"create database app"
        )
        tls = "--ssl=on", "--ssl_cert_file=../own.pem", "--ssl_key_file=../own.pem"
        command = _program("postgres"), "-F", "-Ddata", "-h127.0.0.1", f"-p{port}", f"-k{folder}", *tls
        async with _running(folder, *command, ready="ready to accept", stop=signal.SIGQUIT):
            yield {"pg": port}


@contextlib.asynccontextmanager
async def mariadb(identity):
    port = reserve_port()
    with _folder_with(identity) as folder:
        command = [_program("mariadbd"), "--no-defaults", f"--datadir={folder}", f"--socket={folder}/socket"]
        command += [
            "--skip-grant-tables",
            "--skip-name-resolve",
            "--bind-address=127.0.0.1",
            f"--port={port}",
        ]
        command += [
            f"--ssl-cert={folder}/own.pem",
            f"--ssl-key={folder}/own.pem",
            "--innodb-log-file-size=4M",
        ]
        async with _running(folder, *command, ready="ready for connections"):
            yield {"my": port}


@contextlib.asynccontextmanager
async def redis(identity):
    plain, secure = reserve_port(), reserve_port()
    options = f"--bind 127.0.0.1 --port {plain} --tls-port {secure} --tls-auth-clients no"
    options += " --tls-cert-file own.pem --tls-key-file own.pem"
    with _folder_with(identity) as folder:
        async with _running(
            folder, _program("redis-server"), *options.split(), ready="eady to accept", user=None
        ):
            yield {"redis": plain, "rediss": secure}


@contextlib.asynccontextmanager
async def bucket(identity):
    _program("weed")
    port = reserve_port()
    tls = f"-s3.port.https={port}", f"-s3.cert.file={identity}", f"-s3.key.file={identity}"
    with tempfile.TemporaryDirectory() as folder:
        async with seaweedfs(Path(folder, "weed"), *tls) as endpoint:
            yield {"s3": int(endpoint.rpartition(":")[2]), "s3s": port}


@contextlib.asynccontextmanager
async def mail(identity):
    smtp = pytest.importorskip("aiosmtpd.smtp")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(identity)
    accept = smtp.AuthResult(success=True)
    session = partial(
        smtp.SMTP, object(), hostname="mail.test", auth_require_tls=False, authenticator=lambda *_: accept
    )
    listen = partial(asyncio.get_running_loop().create_server, host="127.0.0.1", port=0)
    async with (
        await listen(partial(session, tls_context=context)) as plain,
        await listen(session, ssl=context) as secure,
    ):
        yield {"smtp": plain.sockets[0].getsockname()[1], "smtps": secure.sockets[0].getsockname()[1]}
