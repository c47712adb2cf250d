"""Runs the protocol tests of an established HTTP server and client against our implementation.

The tests come from their source archives. `foreign/` has the adapters that substitute our code, and the
expected failures with their reasons. An unexpected failure and an unexpected pass are both errors.
Hypercorn's tests cover only its own classes. The websockets archive has no tests, so its client is used here
instead.
"""

import os
import subprocess
import sys
import tarfile
import tomllib
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest

pytestmark = pytest.mark.upstream

HERE = Path(__file__).parent / "foreign"
SOURCE = Path(__file__).parent.parent.parent / "src"
EXPECTED = tomllib.loads((HERE / "expected_failures.toml").read_text())
SUITES = {
    "uvicorn==0.58.0": (
        "as_uvicorn",
        "httptools and not sansio",
        ["tests/protocols/test_http.py", "tests/protocols/test_websocket.py"],
        ["websockets==17.4", "httpx2", "httptools", "wsproto", "uvicorn==0.58.0"],
    ),
    "httpcore==1.0.9": (
        "as_httpcore",
        "asyncio",
        ["tests/_async/test_http11.py"],
        ["httpcore[asyncio]==1.0.9"],
    ),
}


def pip(*arguments):
    subprocess.run([sys.executable, "-m", "pip", "--quiet", *arguments], check=True)


@pytest.mark.parametrize("package", SUITES)
def test_upstream_protocol_tests_have_only_expected_failures(package, tmp_path):
    plugin, chosen, files, needed = SUITES[package]
    name = package.partition("=")[0]
    pip("download", "--no-deps", "--no-binary", name, "--dest", tmp_path, package)
    with tarfile.open(next(tmp_path.glob("*.tar.gz"))) as archive:
        archive.extractall(tmp_path, filter="data")
    root = next(path for path in tmp_path.iterdir() if path.is_dir())
    pip("install", "--target", tmp_path / "packages", *needed)
    (tmp_path / "pytest.ini").write_text("[pytest]\n")  # replaces the upstream configuration
    report = tmp_path / "report.xml"
    command = [sys.executable, "-m", "pytest", "-c", tmp_path / "pytest.ini", "--rootdir", root, "-p", plugin]
    command += ["-p", "no:cacheprovider", "-p", "no:xdist", "-W", "ignore", "--timeout", "10"]
    left_out = [part for parts in EXPECTED[name]["left_out"].values() for part in parts]
    command += ["-k", " and not ".join([chosen, *left_out]), f"--junitxml={report}", *files]
    paths = os.pathsep.join(map(str, [HERE, root, SOURCE, tmp_path / "packages"]))
    done = subprocess.run(
        command,
        cwd=root,
        env={**os.environ, "PYTHONPATH": paths},
        stdout=subprocess.PIPE,
        text=True,
        check=False,
        timeout=900,  # after a failure, a test's teardown can hang beyond pytest's own timeout
    )
    assert done.returncode in (0, 1), done.stdout
    failed, passed = set(), set()
    for case in ET.parse(report).iter("testcase"):
        tags, name_of_test = {part.tag for part in case}, case.get("name").partition("[")[0]
        if {"failure", "error"} & tags:
            failed.add(name_of_test)
        elif "skipped" not in tags:
            passed.add(name_of_test)
    expected = set().union(*EXPECTED[name]["fails"].values())
    assert len(passed) > len(failed)
    surprises = {"failed": failed - expected, "passed": expected - failed}
    assert failed == expected, f"{done.stdout[-5000:]}\n{surprises}"
