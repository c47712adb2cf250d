"""Source trees of earlier versions, and nodes and commands that run from them.

    python tests/compat/versions.py 1 PROGRAM [ARGUMENTS]...

This runs a Python program with the code of format 1, and with the dependency versions that it needs.

`FORMATS` lists the commit of each storage and wire format. CONTRIBUTING.md explains how to add one.
"""

import contextlib
import hashlib
import io
import json
import os
import queue
import shutil
import subprocess
import sys
import tarfile
import tempfile
import threading
import tomllib
import zipfile
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement

FORMATS = {
    1: "6cadd7c",
    2: "fc700e6",
    3: "af3b5cd4",
    4: "2bbbf80b",
    5: "9cc90a2b",
    6: "773363dc",
    7: "61ca4b1e",
    8: "d1ff7626",
    9: "38a13816",
    10: "48373243",
    11: "cbd02977",
    12: "b772ed28",
    13: "407f11b1",
    14: "3435d6222",
}
RELEASES = [14, 13]
"""The formats of 0.5.0 and 0.4.0, whose saved interpreters are resumed in the tests of every change."""
PREVIOUS_RELEASE = 14
"""The only format whose nodes, clients and documented programs must work with the current code."""
WORK_FORMATS = [version for version in FORMATS if version >= 4]
"""The formats that have jobs, services, durable functions and secrets."""
GATEWAY_FORMATS = [version for version in FORMATS if version >= 6]
"""The formats that have the gateway, kept sandboxes, pauses, applications and the store's reserve."""
ROOT = Path(__file__).parents[2]
PROGRAMS = Path(__file__).parent / "programs"
LOOPBACK = ["--listen", "127.0.0.1:0", "--no-multicast"]
START = "from wetware.cli.main import main; main()"
TIMEOUT_SECONDS = 60.0
"""Seconds after which a wait fails."""


def formats(*, first=1, last=None, always=None):
    """Return formats as test parameters. Those that are not in `always` are marked `nightly`.

    `always` defaults to `last` if that is given, and otherwise to `RELEASES`.
    A test of a feature that older versions lack must give `last`, or a new format would change its meaning.
    """
    always = always or ([last] if last else RELEASES)
    return [
        pytest.param(version, marks=() if version in always else pytest.mark.nightly)
        for version in range(last or max(FORMATS), first - 1, -1)
    ]


LATEST_FIRST = formats()
LATEST_WORK_FIRST = formats(first=min(WORK_FORMATS))


class VersionMissing(Exception):  # noqa: N818 - a fact about the machine, which makes tests skip
    """The commit is not in this clone, or its dependencies are unavailable."""


@contextlib.contextmanager
def atomic_directory(target):
    """Yield a path to fill, then rename it to `target`, so that parallel tests never see it incomplete."""
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target.parent) as scratch:
        path = Path(scratch, target.name)
        yield path
        try:
            path.rename(target)
        except OSError:
            if not target.exists():  # a real failure, not a race with another process
                raise


def checkout(version):
    """Return the source tree of a format, unpacked once into `build/`, without its recorded data."""
    commit = FORMATS[version]
    place = ROOT / "build" / "versions" / commit
    if not place.exists():
        packed = subprocess.run(
            ["git", "-C", str(ROOT), "archive", "--format=zip", "-0", commit, ":!tests/compat"],
            capture_output=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        if packed.returncode:
            raise VersionMissing(f"this clone has no commit {commit}: git fetch --unshallow")
        with atomic_directory(place) as scratch, zipfile.ZipFile(io.BytesIO(packed.stdout)) as files:
            files.extractall(scratch)
    return place


def packages(tree):
    """Return a folder with the dependency versions that a tree needs, or None if they are installed."""
    folder = tree.with_name(f"{tree.name}-packages")
    if tree == ROOT or folder.exists():
        return None if tree == ROOT else folder
    project = tomllib.loads((tree / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    needs = [Requirement(need) for need in project["dependencies"]]
    others = [str(need) for need in needs if metadata.version(need.name) not in need.specifier]
    if others:
        with atomic_directory(folder) as scratch:
            command = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target", scratch]
            done = subprocess.run(
                [*command, *others], capture_output=True, timeout=5 * TIMEOUT_SECONDS, check=False
            )
            if done.returncode:
                raise VersionMissing(f"pip finds no {', '.join(others)}: {done.stderr.decode()[-500:]}")
    return folder if others else None


def checkout_or_skip(version):
    """Return the source tree of a format with its packages installed, or skip the test with the reason."""
    try:
        tree = checkout(version)
        packages(tree)
    except VersionMissing as missing:
        pytest.skip(str(missing))
    return tree


def pack(folder, archive):
    """Write a folder's files to a new archive, without their owners, times and modes."""
    with tarfile.open(archive, "x:xz") as files:
        for path in sorted(filter(Path.is_file, folder.rglob("*"))):
            member = tarfile.TarInfo(path.relative_to(folder).as_posix())
            member.size = path.stat().st_size
            files.addfile(member, io.BytesIO(path.read_bytes()))


def recorded(version):
    """Return a format's data, unpacked once into `build/`. Tests share the folder, so only read it."""
    archive = Path(__file__).with_name(f"data_v{version}.tar.xz")
    digest = hashlib.sha256(archive.read_bytes()).hexdigest()
    place = ROOT / "build" / "versions" / f"data_v{version}-{digest[:8]}"
    if not place.exists():
        with atomic_directory(place) as scratch, tarfile.open(archive) as files:
            for member in files:
                (path := scratch / member.name).parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(files.extractfile(member).read())
    return place


def options_in(content):
    """Return the options in a stored record of work, with or without the version that it needs."""
    stored = json.loads(content)
    return {name: stored.get("record", stored).get(name) for name in ("spec", "where", "volumes")}


def restore(written, target):
    """Copy the data in a folder from `recorded`, with its modes and empty directories."""
    for name, mode in json.loads((written / "modes.json").read_text(encoding="utf-8")).items():
        path = target / name
        if mode.endswith("/"):
            path.mkdir()
        else:
            shutil.copyfile(written / name, path)
        path.chmod(int(mode.rstrip("/"), 8))


def python_path(tree):
    """Return the `PYTHONPATH` for a source tree."""
    additions = Path(__file__).parent / "with_memfd" if tree.name == FORMATS[4] else None
    return os.pathsep.join(str(folder) for folder in (tree / "src", packages(tree), additions) if folder)


def environment(tree, folder, **changes):
    """Return the environment of a user who runs a source tree, with files in a folder."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("WW_", "_WW"))}
    return {
        **kept,
        "PYTHONPATH": python_path(tree),
        "PYTHONDONTWRITEBYTECODE": "",  # or each process would compile the tree again
        "NO_COLOR": "1",
        "WW_CACHE": os.environ.get("WW_CACHE", str(ROOT / "build" / "cache")),
        "WW_RUNTIME": str(folder / "run"),
        "WW_DATA": str(folder / "home"),
        "WW_TIMEOUT": f"{TIMEOUT_SECONDS:.0f}s",
        **changes,
    }


def with_clock_set_back(env: dict[str, str], scratch: Path) -> dict[str, str]:
    """Return an environment whose wall clock is 400 days behind, so that the timers it stores are overdue."""
    (scratch / "sitecustomize.py").write_text(
        "import time\n"
        "real = time.time_ns\n"
        "time.time_ns = lambda: real() - 400 * 86400 * 10**9\n"
        "time.time = lambda: time.time_ns() / 1e9\n"
    )
    return {**env, "PYTHONPATH": f"{scratch}{os.pathsep}{env['PYTHONPATH']}"}


def ww(env, *words, code=0, stdin=b""):
    """Run `ww` to completion, and return its stdout."""
    done = subprocess.run(
        [sys.executable, "-P", "-c", START, *map(str, words)],
        env=env,
        input=stdin,
        capture_output=True,
        timeout=10 * TIMEOUT_SECONDS,
        check=False,
    )
    said = f"{done.stdout.decode()}{done.stderr.decode()}"
    assert done.returncode == code, f"ww {' '.join(map(str, words))} ended with {done.returncode}\n{said}"
    return done.stdout.decode()


def run_program(env, name, *arguments):
    """Run a file of `programs/` in an empty directory; return its stdout."""
    with tempfile.TemporaryDirectory() as scratch:
        done = subprocess.run(
            [sys.executable, PROGRAMS / name, *arguments],
            env=env,
            cwd=scratch,
            capture_output=True,
            text=True,
            timeout=10 * TIMEOUT_SECONDS,
            check=False,
        )
    assert done.returncode == 0, done.stderr
    return done.stdout


def run_source(env, source, *arguments):
    """Run Python source, such as a client of an earlier version; return its stdout."""
    command = [sys.executable, "-P", "-c", source, *map(str, arguments)]
    done = subprocess.run(
        command, env=env, capture_output=True, text=True, timeout=10 * TIMEOUT_SECONDS, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def client_of(node, folder):
    """Connect the current version's client to a node, as the user of `environment(tree, folder)`."""
    from wetware import connect
    from wetware.cluster.keys.key_file import load_key
    from wetware.cluster.net.runtime_directory import RuntimeDirectory

    account = load_key(folder / "home" / "account.key")
    return connect(
        [node.address], key=account, runtime=RuntimeDirectory(folder / "run"), timeout=TIMEOUT_SECONDS
    )


@contextlib.asynccontextmanager
async def opened(folder, name, **options):
    """Start a node on a restored directory, and connect with the stored account. `Cluster` gets `options`."""
    from wetware import Cluster, Node, connect
    from wetware.cluster.keys.key_file import load_key
    from wetware.cluster.keys.key_paths import load_ring
    from wetware.cluster.net.runtime_directory import RuntimeDirectory

    ring, runtime = load_ring(folder / "home" / "cluster.key"), RuntimeDirectory(folder / "run")
    node_key, account = load_key(folder / name / "node.key"), load_key(folder / "home" / "account.key")
    options |= {"listen": "127.0.0.1:0", "multicast": False, "ring": ring, "runtime": runtime}
    async with (
        Node(data=folder / name) as node,
        Cluster(node, key=node_key, **options),
        connect(key=account, ring=ring, runtime=runtime) as client,
    ):
        yield client


class NodeProcess:
    """A context manager that runs `ww start --json` on loopback in a separate process."""

    def __init__(self, env, *words):
        self.events = []
        self._news = queue.Queue()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - for as long as the node
        self.process = subprocess.Popen(
            [sys.executable, "-P", "-c", START, "start", "--json", *map(str, words)],
            env=env,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=self._errors,
        )
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self):
        for line in self.process.stdout:
            self._news.put(json.loads(line))
        self._news.put(None)

    def __enter__(self):
        try:
            started = self.event("started")
        except BaseException:
            self.__exit__()
            raise
        self.peer, self.address = started["peer"], started["address"]
        return self

    def event(self, name, **facts):
        """Wait for the first event with this name and these fields, and return it."""
        seen = 0
        while True:
            for found in self.events[seen:]:
                if found["event"] == name and all(found.get(key) == facts[key] for key in facts):
                    return found
            seen = len(self.events)
            try:
                news = self._news.get(timeout=TIMEOUT_SECONDS)
            except queue.Empty:
                news = None
            assert news is not None, f"no {name} {facts}: {self.events}\n{self.errors()}"
            self.events.append(news)

    def errors(self):
        """Return the node's stderr."""
        self._errors.seek(0)
        return self._errors.read().decode(errors="replace")

    def stop(self):
        """Stop the node gracefully, and return its exit code."""
        self.process.terminate()
        return self.process.wait(TIMEOUT_SECONDS)

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self._reader.join()
        self.process.stdout.close()
        self._errors.close()


if __name__ == "__main__":
    path = python_path(checkout(int(sys.argv[1])))
    os.execve(sys.executable, [sys.executable, *sys.argv[2:]], {**os.environ, "PYTHONPATH": path})
