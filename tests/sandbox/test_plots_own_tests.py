"""Runs parts of lxml's, matplotlib's and pillow's own tests. All pass except the listed failures."""

import asyncio
import json
import tarfile
from typing import NamedTuple

import pytest
from builder.download import download
from builder.recipe import read_recipes
from builder.workspace import Workspace
from isolation_modes import OTHER_MODE_NIGHTLY
from test_packages_own_tests import RESULTS_PLUGIN, is_expected

from wetware import Dir, Limits
from wetware.base.distribution.package_extras import EXTRAS
from wetware.wasm.python import data_package

pytestmark = [pytest.mark.upstream, pytest.mark.timeout(7200), OTHER_MODE_NIGHTLY]


class Suite(NamedTuple):
    """A package's tests: their folder in its source archive, the files to run, and the minimum passes."""

    folder: str
    names: str
    passes: int


# Only the parts closest to the native modules. matplotlib compares its pictures with reference images.
SUITES = {
    "lxml": Suite(
        "src/lxml/tests",
        "dtd etree htmlparser io objectify relaxng threading unicode xmlschema xpathevaluator xslt",
        900,
    ),
    "matplotlib": Suite("lib/matplotlib/tests", "agg ft2font path png simplification triangulation", 200),
    "pillow": Suite(
        "Tests",
        """file_bmp file_gif file_jpeg file_png file_tiff file_webp font_crash sgi_crash image_convert
        image_filter image_resample image_transform imagedraw imagefont imagemorph lib_pack""",
        1000,
    ),
}
RUN = (
    RESULTS_PLUGIN
    + """
import os, pytest

os.chdir("/source")
results = Results()
options = "-q -p no:cacheprovider --assert=plain -W ignore --tb=line --basetemp=/source/tmp".split()
pytest.main([*paths, *options], plugins=[results])
results.passed, results.failed
"""
)


def unpack_tests(package, target):
    """Unpack a package's tests from the source archive that its recipe pins."""
    archive = download(read_recipes()[package].source[0], Workspace.from_environment().root / "downloads")
    with tarfile.open(archive) as tar:
        for member in tar:
            _, found, inside = member.name.partition(f"/{SUITES[package].folder}/")
            if found and member.isfile():
                tar.extract(member.replace(name=f"Tests/{inside}"), target, filter="data")


@pytest.mark.parametrize("package", SUITES)
async def test_upstream_suite_has_only_expected_failures(node, package, tmp_path):
    if package not in data_package.wheels():
        pytest.skip(f"{package} is not installed: python3 make.py data {EXTRAS[package]}")
    await asyncio.to_thread(unpack_tests, package, tmp_path)
    result = await node.run(
        RUN,
        packages=[package, "pytest"],
        values={"paths": [f"Tests/test_{name}.py" for name in SUITES[package].names.split()]},
        dirs=[Dir(str(tmp_path), "/source", writable=True)],
        limits=Limits(memory="3GiB", deadline="1h", output="64MiB"),
    )
    assert result.ok, (result.reason, result.stdout[-2000:], result.stderr[-2000:])
    passed, failed = result.value
    (tmp_path / "failed.json").write_text(json.dumps({"passed": passed, "failed": failed}, indent=1))
    unexpected = sorted(test for test, text in failed.items() if not is_expected(package, test, text))
    assert not unexpected, f"{tmp_path / 'failed.json'} says how they fail"
    assert passed > SUITES[package].passes, result.stdout[-2000:]
