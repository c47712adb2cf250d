"""Fetches CPython's `test` package, and reads the lists that say which of its tests must pass."""

import io
import json
import os
import tarfile
import tempfile
import tomllib
from pathlib import Path

from builder.download import download
from builder.recipe import Source

HERE = Path(__file__).parent
VARIABLE = "WW_CPYTHON_TESTS"
VERSION = "3.14.10-1"
PACKAGES = (
    Source(
        debian=f"p/python3.14/libpython3.14-testsuite_{VERSION}_all.deb",
        sha256="137b55a9b0794801a0226a8220c7c224e9e5e3a9d1261bd62573a87a6ad8bf31",
    ),
    Source(  # has `test.support`
        debian=f"p/python3.14/libpython3.14-stdlib_{VERSION}_amd64.deb",
        sha256="0af595928d7a49c12fe33d5667da95dc2fa9868e1a9a00625428074d3b3d458a",
    ),
)
LIBRARY = "./usr/lib/python3.14/"
HARNESS = HERE / "cpython_harness.py"
NEWER_TESTS = HERE / "newer_tests.txt"

_LISTS = tomllib.loads((HERE / "expectations.toml").read_text(encoding="utf-8"))
MODULES = _LISTS["modules"].split()
EXPECTED_FAILURES = {name: group["reason"] for group in _LISTS["failure"] for name in group["tests"]}
NOT_RUN = [name for group in _LISTS["not_run"] for name in group["tests"]]


def newer_tests():
    """Return the tests that need a later CPython than the sandbox's."""
    return [line for line in NEWER_TESTS.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]


def library_folder():
    """Return a folder that contains the package `test`. Raises `BuildError` if it cannot be downloaded."""
    if given := os.environ.get(VARIABLE):
        return Path(given)
    cache = HERE.parent.parent / "build" / "cpython-tests"
    cache.mkdir(parents=True, exist_ok=True)
    if not (folder := cache / VERSION).is_dir():
        with tempfile.TemporaryDirectory(dir=cache) as scratch:
            for package in PACKAGES:
                _unpack(download(package, cache).read_bytes(), scratch)
            Path(scratch, LIBRARY).rename(folder)
    return folder


def _unpack(package, folder):
    """Extract the tests from a Debian package: an `ar` archive whose last member has the files."""
    header = package.index(b"data.tar.xz ")
    size = int(package[header + 48 : header + 58])
    with tarfile.open(fileobj=io.BytesIO(package[header + 60 : header + 60 + size])) as archive:
        tests = (each for each in archive if each.isfile() and each.name.startswith(f"{LIBRARY}test/"))
        archive.extractall(folder, tests, filter="data")


def results_in(output):
    """Parse the harness's output. Return the details of each test, by outcome and name."""
    results = {"start": {}, "pass": {}, "skip": {}, "fail": {}, "end": {}}
    for line in output.split("\n"):
        if line.startswith("@@@["):
            outcome, name, details = json.loads(line[3:])
            results[outcome][name] = details
    return results
