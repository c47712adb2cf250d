"""Runs the whole test suites of cryptography and bcrypt in the sandbox."""

import asyncio
import json
import re
import subprocess
import sys
import tarfile

import pytest
from builder.download import download
from builder.recipe import read_recipes
from builder.workspace import Workspace
from isolation_modes import OTHER_MODE_NIGHTLY
from test_packages_own_tests import RESULTS_PLUGIN

from wetware import Dir, Limits
from wetware.wasm.python import data_package

pytestmark = [pytest.mark.upstream, pytest.mark.timeout(7200), OTHER_MODE_NIGHTLY]

MIN_PASSES = {"bcrypt": 140, "cryptography": 4500}
NEEDS_NEW_VECTORS = re.compile(
    "No such file or directory: '/source/vectors/|test_vector_version"
    "|test_load_pkcs8_private_key_invalid_version"
)
RUN = (
    RESULTS_PLUGIN
    + """
import collections, os, sys, pytest

class Skips:
    reasons = collections.Counter()

    def pytest_runtest_logreport(self, report):
        if report.skipped:
            self.reasons[report.longrepr[2].removeprefix("Skipped: ")] += 1

os.chdir("/source")
sys.path[:0] = ["/source", "/source/vectors"]
results = Results()
options = "-q -p no:cacheprovider --assert=plain -W ignore --tb=line --ignore=tests/bench".split()
pytest.main(["tests", *options], plugins=[results, Skips()])
results.passed, results.failed, dict(Skips.reasons)
"""
)


def unpack_tests(package, target):
    """Unpack the tests from the source archive that the recipe pins, and fetch their vectors."""
    recipe = read_recipes()[package]
    with tarfile.open(download(recipe.source[0], Workspace.from_environment().root / "downloads")) as tar:
        for member in tar:
            inside = member.name.partition("/")[2]
            if member.isfile() and inside.startswith("tests/"):
                tar.extract(member.replace(name=inside), target, filter="data")
    if package == "cryptography":
        pip = [sys.executable, "-m", "pip", "-q", "install", "--only-binary=:all:", "--no-compile"]
        vectors = f"cryptography-vectors<={recipe.version}"
        subprocess.run([*pip, f"--target={target / 'vectors'}", vectors], check=True)


@pytest.mark.parametrize("package", MIN_PASSES)
async def test_no_upstream_test_fails(node, package, tmp_path):
    if package not in data_package.wheels():
        pytest.skip(f"{package} is not installed: python3 make.py data crypto")
    version = read_recipes()[package].version
    await asyncio.to_thread(unpack_tests, package, tmp_path)
    result = await node.run(
        RUN,
        packages=[package, "bcrypt", "certifi", "pretend", "pytest"],
        dirs=[Dir(str(tmp_path), "/source")],
        limits=Limits(memory="3GiB", deadline="1h", output="64MiB"),
    )
    assert result.ok, (result.reason, result.stdout[-2000:], result.stderr[-2000:])
    passed, failed, skips = result.value
    if any(version not in path.name for path in tmp_path.glob("vectors/*.dist-info")):
        outdated = [test for test, text in failed.items() if NEEDS_NEW_VECTORS.search(f"{test} {text}")]
        skips["the index has only the vectors of an earlier release"] = len(outdated)
        failed = {test: text for test, text in failed.items() if test not in outdated}
    report = tmp_path / "failed.json"
    report.write_text(json.dumps({"passed": passed, "failed": failed, "skipped": skips}, indent=1))
    assert not failed, f"{report} says how they fail"
    assert passed > MIN_PASSES[package], result.stdout[-2000:]
    assert all(reason.strip() not in ("", "Skipped") for reason in skips)
