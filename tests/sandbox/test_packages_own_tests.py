"""Runs the test suites of numpy and pandas in the sandbox. All pass except the listed failures."""

import asyncio
import json
import re
import subprocess
import sys
import tomllib
import zipfile
from fnmatch import fnmatch
from pathlib import Path
from typing import NamedTuple

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Dir, Limits
from wetware.wasm.python import data_package

pytestmark = [pytest.mark.upstream, pytest.mark.timeout(7200), OTHER_MODE_NIGHTLY]


class Suite(NamedTuple):
    """A package's test suite: its wheel, the included and excluded files, and the minimum passes."""

    requirement: str
    platform: str
    files: tuple[str, ...]
    others: tuple[str, ...]
    passes: int


SUITES = {
    # Excludes the parts that compile programs or check types.
    "numpy": Suite(
        "numpy==2.6.0",
        "pyemscripten_2026_0_wasm32",
        ("*",),
        ("f2py/*", "_pyinstaller/*", "typing/*", "tests/test_configtool*"),
        40_000,
    ),
    # Only the parts closest to its native modules. The whole suite would take hours.
    "pandas": Suite(
        "pandas==3.1.2",
        "manylinux_2_28_x86_64",
        (
            *("tests/libs/*", "tests/tslibs/*", "tests/reshape/*", "tests/io/parser/common/*"),
            *("tests/frame/methods/*", "tests/groupby/test_groupby.py", "tests/groupby/test_libgroupby.py"),
            *("tests/window/test_rolling.py", "tests/window/test_ewm.py", "tests/test_algos.py"),
            "tests/io/json/test_ujson.py",
        ),
        (),
        13_000,
    ),
}
EXPECTED = tomllib.loads((Path(__file__).parent / "expected_failures.toml").read_text())
INTP = re.compile(rb"""((?:\bnp\.|["'])u?)intp\b""")
LONG = re.compile(rb"""(\bnp\.|["'])l(?:ong)?(?=["']|(?<=\.long)\b)""")
"""The C type `long`, which `RandomState` returns upstream."""
AT_ONCE = 2
RESULTS_PLUGIN = """
class Results:
    passed, failed = 0, {}

    def pytest_runtest_logreport(self, report):
        self.passed += report.passed and report.when == "call"
        self.pytest_collectreport(report)

    def pytest_collectreport(self, report):
        if report.failed:
            self.failed[report.nodeid] = str(report.longrepr)[-400:]
"""
"""Guest code: a pytest plugin that counts passes and collects failures."""
RUN = (
    RESULTS_PLUGIN
    + """
import importlib, pytest

for module in {"numpy": ["", "._core", ".linalg"], "pandas": [""]}[package]:  # whose tests import one another
    importlib.import_module(package + module).__path__.append("/" + (package + module).replace(".", "/"))

results = Results()
options = "-q -p no:cacheprovider --import-mode=importlib -o addopts= -W ignore --tb=line".split()
options += [f"--rootdir=/{package}", "-m", "not slow and not network and not db"]
pytest.main([*(f"/{package}/{path}" for path in paths), *options], plugins=[results])
results.passed, results.failed
"""
)


def fetch_tests(package, folder):
    """Return a folder with only a package's tests, which expect int64 wherever a 64-bit machine has it."""
    pip = [sys.executable, "-m", "pip", "-q", "download", "--no-deps", "--pre", "--only-binary", ":all:"]
    pip += ["--platform", SUITES[package].platform, "--python-version", "3.14"]
    subprocess.run([*pip, "-d", folder, SUITES[package].requirement], check=True)
    with zipfile.ZipFile(next(folder.glob("*.whl"))) as wheel:
        wheel.extractall(
            folder, [name for name in wheel.namelist() if "/tests/" in name or "conftest" in name]
        )
    for path in folder.rglob("*.py"):
        source = INTP.sub(rb"\1int64", path.read_bytes())
        path.write_bytes(LONG.sub(rb"\1int64", source) if "randomstate" in path.name else source)
    return folder / package


def is_expected(package, test, text):
    return any(
        any(fnmatch(test, each) for each in entry.get("tests", ["*"])) and entry.get("says", "") in text
        for entry in EXPECTED.get(package, ())
    )


@pytest.mark.parametrize("package", SUITES)
async def test_upstream_suite_has_only_expected_failures(node, package, tmp_path):
    """Runs a few files at a time, each batch in its own process."""
    if data_package.package_directory() is None:
        pytest.skip("wetware-data is not installed: python3 make.py data")
    suite, turns = SUITES[package], asyncio.Semaphore(AT_ONCE)
    folder = await asyncio.to_thread(fetch_tests, package, tmp_path)

    async def run(paths):
        async with turns:
            result = await node.run(
                RUN,
                packages=[suite.requirement, "pytest", "hypothesis"],
                values={"package": package, "paths": paths},
                dirs=[Dir(str(folder), f"/{package}")],
                limits=Limits(memory="3GiB", deadline="1h", output="64MiB"),
            )
        assert result.ok, (paths, result.reason, result.stderr[-2000:])
        return result.value

    paths = [
        path
        for path in sorted(str(file.relative_to(folder)) for file in folder.rglob("test_*.py"))
        if any(fnmatch(path, each) for each in suite.files)
        and not any(fnmatch(path, each) for each in suite.others)
    ]
    found = await asyncio.gather(*(run(paths[first : first + 6]) for first in range(0, len(paths), 6)))
    failed = {test: text for _, failures in found for test, text in failures.items()}
    passed = sum(passed for passed, _ in found)
    (tmp_path / "failed.json").write_text(json.dumps({"passed": passed, "failed": failed}, indent=1))
    unexpected = sorted(test for test, text in failed.items() if not is_expected(package, test, text))
    assert not unexpected, f"{tmp_path / 'failed.json'} says how they fail"
    assert passed > suite.passes
