"""Runs parts of scipy's and scikit-learn's own tests in the sandbox. All pass except the listed failures."""

import asyncio
import json
import tarfile

import pytest
from builder.download import download
from builder.recipe import read_recipes
from builder.workspace import Workspace
from isolation_modes import OTHER_MODE_NIGHTLY
from test_packages_own_tests import INTP, RESULTS_PLUGIN, is_expected

from wetware import Dir, Limits
from wetware.wasm.python import data_package

pytestmark = [pytest.mark.upstream, pytest.mark.timeout(7200), OTHER_MODE_NIGHTLY]

MODULES = {"scipy": "scipy", "scikit-learn": "sklearn"}
# The files that are closest to LAPACK, or that pass index arrays to native code. The rest would take hours.
FILES = {
    ("scipy", "linalg"): "blas lapack decomp decomp_cholesky decomp_ldl cython_blas cython_lapack",
    ("scipy", "signal"): "peak_finding max_len_seq upfirdn",
    ("scipy", "special"): "orthogonal_eval bdtr spherical_bessel",
    ("scipy", "sparse/csgraph"): "reordering shortest_path matching flow traversal spanning_tree",
    ("scikit-learn", "cluster"): "dbscan hdbscan birch",
    ("scikit-learn", "neighbors"): "kd_tree quad_tree neighbors_tree",
    ("scikit-learn", "svm"): "sparse",
    ("scikit-learn", "utils"): "fast_dict random sparsefuncs typedefs arrayfuncs",
}
RUN = (
    RESULTS_PLUGIN
    + """
import importlib, pytest

for each in folders:  # tests import their helpers from the package, whose wheel does not have them
    name = f"{module}/{each}".strip("/").replace("/", ".")
    importlib.import_module(name).__path__.append(f"/source/{each}")

results = Results()
options = "-q -p no:cacheprovider --assert=plain -W ignore --tb=line --rootdir=/source".split()
pytest.main([*paths, *options, "-m", "not slow"], plugins=[results])
results.passed, results.failed
"""
)


def unpack_tests(package, folders, target):
    """Unpack some subpackages' tests from the source archive that the recipe pins."""
    archive = download(read_recipes()[package].source[0], Workspace.from_environment().root / "downloads")
    wanted = ("conftest.py", *(f"{folder}/tests/".lstrip("/") for folder in folders))
    with tarfile.open(archive) as tar:
        for member in tar:
            inside = member.name.partition("/")[2].removeprefix(f"{MODULES[package]}/")
            if member.isfile() and inside.startswith(wanted):
                tar.extract(member.replace(name=inside), target, filter="data")
    # The recipes widen the arrays that these tests declare as intp.
    for path in target.rglob("*.py"):
        path.write_bytes(INTP.sub(rb"\1int64", path.read_bytes()))


@pytest.mark.parametrize(("package", "folder"), FILES)
async def test_upstream_suite_has_only_expected_failures(node, package, folder, tmp_path):
    if package not in data_package.wheels():
        pytest.skip(f"{package} is not installed: python3 make.py data science")
    folders = ["", folder]
    await asyncio.to_thread(unpack_tests, package, folders, tmp_path)
    paths = [f"/source/{folder}/tests/test_{name}.py" for name in FILES[package, folder].split()]
    result = await node.run(
        RUN,
        packages=[package, "pytest"],
        values={"module": MODULES[package], "folders": folders, "paths": paths},
        dirs=[Dir(str(tmp_path), "/source")],
        limits=Limits(memory="3GiB", deadline="1h", output="64MiB"),
    )
    assert result.ok, (result.reason, result.stdout[-2000:], result.stderr[-2000:])
    passed, failed = result.value
    (tmp_path / "failed.json").write_text(json.dumps({"passed": passed, "failed": failed}, indent=1))
    unexpected = sorted(test for test, text in failed.items() if not is_expected(package, test, text))
    assert not unexpected, f"{tmp_path / 'failed.json'} says how they fail"
    assert passed > len(paths), result.stdout[-2000:]
