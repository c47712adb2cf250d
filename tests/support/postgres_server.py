"""Private PostgreSQL servers on loopback, and fixtures that provide an empty database for a store."""

import asyncio
import contextlib
import importlib.util
import os
import secrets
import shutil
import signal
import stat
import subprocess
import tempfile
import time
from pathlib import Path

import pytest
from ports import reserve_port

_PLACES = [os.environ["PATH"], "/usr/sbin", *map(str, Path("/usr/lib/postgresql").glob("*/bin"))]
POSTGRES = shutil.which("postgres", path=os.pathsep.join(_PLACES))
PGBOUNCER = shutil.which("pgbouncer", path=os.pathsep.join(_PLACES))
HAS_POSTGRES = POSTGRES is not None and importlib.util.find_spec("asyncpg") is not None
NEEDS_POSTGRES = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_POSTGRES, reason="needs the program postgres and the package asyncpg"),
]
PASSWORD = "hunter2"
USER = "nobody" if os.getuid() == 0 else None  # the server refuses to run as root


class PostgresServer:
    """A server with its files in `folder`. The user `ada` has a password, and no special rights.

    The methods block, so a test that must go on meanwhile calls them in a thread.
    """

    def __init__(self, folder):
        self.folder, self.port, self.process = Path(folder), reserve_port(), None
        self.folder.mkdir(exist_ok=True)
        if USER:
            shutil.chown(self.folder, USER)

    def run(self, program, *words):
        """Run one of PostgreSQL's programs as the administrator of this server, and return its output."""
        env = {"PGHOST": "127.0.0.1", "PGPORT": str(self.port), "PGUSER": "admin", "PGDATABASE": "postgres"}
        command = [Path(POSTGRES).resolve().with_name(program), *words]
        done = subprocess.run(
            command, cwd=self.folder, user=USER, env=env, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def sql(self, *statements, database="postgres"):
        """Run statements as the administrator, and return their output."""
        return self.run(
            "psql", "-XAtq", "-vON_ERROR_STOP=1", f"-d{database}", *(f"-c{s}" for s in statements)
        )

    def create(self, *options):
        """Create the server's files, and start it."""
        self.run("initdb", "-N", "-Uadmin", "-Atrust", "--no-locale", "-EUTF8", "data")
        rules = "all admin 127.0.0.1/32 trust", "replication admin 127.0.0.1/32 trust"
        rules += ("all all 127.0.0.1/32 scram-sha-256",)
        (self.folder / "data/pg_hba.conf").write_text("".join(f"host {rule}\n" for rule in rules))
        self.start(*options)
        self.sql(f"create user ada password '{PASSWORD}'")
        return self

    def copy_from(self, primary, *, standby=False):
        """Take a base backup of another server as this one's files."""
        shutil.rmtree(self.folder / "data", ignore_errors=True)
        self.run("pg_basebackup", f"-p{primary.port}", "-Ddata", "-cfast", "-N", *(["-R"] * standby))

    def start(self, *options, env=None):
        """Start the server, and wait until it accepts connections."""
        log = self.folder / "log"
        with log.open("w") as file:
            self.process = subprocess.Popen(
                [POSTGRES, "-Ddata", "-h127.0.0.1", f"-p{self.port}", "-k", "", *options],
                cwd=self.folder,
                user=USER,
                env=env,
                stdout=file,
                stderr=file,
            )
        while "ready to accept" not in log.read_text():
            assert self.process.poll() is None, log.read_text()
            time.sleep(0.02)

    def crash(self):
        """End the server without a checkpoint. It loses what it has not written to its log."""
        if self.process is not None:
            self.process.send_signal(signal.SIGQUIT)
            self.process.wait()

    def new_database(self):
        """Create a database that belongs to `ada`, and return its name."""
        name = f"store_{secrets.token_hex(4)}"
        self.sql(f"create database {name} owner ada")
        return name

    def address(self, database, *ports):
        """Return the address for `--store`; by default with this server's port."""
        hosts = ",".join(f"127.0.0.1:{port}" for port in ports or [self.port])
        return f"postgres://ada:{PASSWORD}@{hosts}/{database}"


@contextlib.contextmanager
def postgres_servers():
    """Yield a function that returns another `PostgresServer`, which has no files yet. All end afterwards."""
    base = Path(tempfile.gettempdir())
    if USER and not all(each.stat().st_mode & stat.S_IXOTH for each in (base, *base.parents)):
        base = Path("/tmp")
    with tempfile.TemporaryDirectory(dir=base) as folder, contextlib.ExitStack() as stack:
        Path(folder).chmod(0o755)

        def another():
            server = PostgresServer(Path(folder, secrets.token_hex(4)))
            stack.callback(server.crash)
            return server

        yield another


@contextlib.asynccontextmanager
async def postgres_engine(address, ns="tests"):
    """Yield an engine, as one node has it."""
    from wetware.kv.postgres.address import PostgresAddress
    from wetware.kv.postgres.engine import PostgresEngine

    engine = PostgresEngine(PostgresAddress.parse(address), ns)
    try:
        yield engine
    finally:
        await engine.close()
        await asyncio.sleep(0)  # the sockets close in the next iteration


@pytest.fixture(scope="session")
def postgres_server():
    """Provide a server that tests share. A test that disturbs its server uses `postgres_servers`."""
    with postgres_servers() as another:
        yield another().create("-cmax_connections=300")


@pytest.fixture
def postgres_address(postgres_server):
    """Provide the address of an empty database, for `Node(store=…)` or `--store`."""
    name = postgres_server.new_database()
    yield postgres_server.address(name)
    postgres_server.sql(f"drop database {name} with (force)")
