"""scipy and scikit-learn in the sandbox. `python3 make.py data science` installs them."""

import json
import math

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY
from science_cases import RESULTS, cases, program

from wetware import Limits
from wetware.wasm.python import data_package

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(
        "scikit-learn" not in data_package.wheels(),
        reason="scikit-learn is not installed: python3 make.py data science",
    ),
    OTHER_MODE_NIGHTLY,
]

LIMITS = Limits(memory="1GiB", deadline="20m")


def agrees(found, expected, tolerance=1e-7):
    """Compare two results. Types, shapes and integers must be equal; another BLAS rounds differently."""
    if isinstance(expected, dict) and isinstance(found, dict):
        tolerance = 1e-4 if expected["type"].startswith(("float32", "complex64")) else tolerance
        return all(agrees(found[key], value, tolerance) for key, value in expected.items())
    if isinstance(expected, list) and isinstance(found, list):
        pairs = zip(found, expected, strict=False)
        return len(found) == len(expected) and all(agrees(*pair, tolerance) for pair in pairs)
    if isinstance(expected, float) and isinstance(found, float):
        return math.isclose(found, expected, rel_tol=tolerance, abs_tol=tolerance / 1000)
    return found == expected


@pytest.mark.parametrize("package", ["scipy", "scikit-learn"])
async def test_results_equal_those_on_64_bit_linux(node, package):
    source = f"{program(package)}import json; json.dumps(results)"
    result = await node.run(source, packages=[package], limits=LIMITS)
    assert result.ok, result.stderr
    found, expected = json.loads(result.value), json.loads(RESULTS.read_text())
    assert {text: found[text] for text in cases(package) if not agrees(found[text], expected[text])} == {}


async def test_every_subpackage_imports_without_output(node):
    source = """
import scipy, sklearn
from sklearn import *
for name in set(scipy.submodules) - {"odr"}:
    getattr(scipy, name)
cluster.KMeans(2).fit([[0], [1], [9]]).n_features_in_
"""
    result = await node.run(source, packages=["scikit-learn"], limits=LIMITS)
    assert (result.stdout, result.stderr, result.value) == ("", "", 1)


async def test_invalid_lapack_argument_is_reported_and_the_program_continues(node):
    source = "from scipy.linalg import lapack; lapack.dgebal([[float('nan'), 1], [1, 1]], scale=1)[-1]"
    result = await node.run(source, packages=["scipy"], limits=LIMITS)
    assert result.value == -3
    assert "DGEBAL parameter number  3 had an illegal value" in result.stdout


async def test_svm_fits_the_same_model_even_if_there_is_not_enough_memory_for_its_kernel_cache(node):
    source = """
import numpy as np
from scipy import sparse
from sklearn import svm

random = np.random.default_rng(0)
X, y = random.random((2500, 2)), random.integers(0, 2, 2500)

def fit(model, X):
    try:
        return float(model.fit(X, y).intercept_[0])
    except MemoryError as error:
        return str(error)

def fill_memory(spare_blocks):
    try:
        while True:
            ballast.append(bytearray(1 << 20))
    except MemoryError:
        del ballast[-spare_blocks:]

ballast, inputs, wide = [], (X, sparse.csr_array(X)), np.ones((2500, 400))
many_features = sparse.csr_array(inputs[1], copy=True)
many_features.resize(2500, 10**8)
errors = [fit(svm.LinearSVC(), many_features)]
roomy = [fit(svm.SVC(), each) for each in inputs]
fill_memory(6)  # the whole kernel takes 25 MB
tight = [fit(svm.SVC(), each) for each in inputs]
errors.append(fit(svm.LinearSVC(), wide))
ballast.clear()
roomy, tight, errors
"""
    result = await node.run(source, packages=["scikit-learn"], limits=Limits(memory="400MiB", deadline="20m"))
    assert result.ok, result.stderr
    roomy, tight, errors = result.value
    assert tight == roomy
    assert errors == ["not enough memory to fit the model", "not enough memory to copy the samples"]


async def test_distance_matrix_larger_than_the_address_space_raises_memory_error(node):
    source = """
import numpy as np
from scipy.cluster.hierarchy import linkage
from scipy.spatial.distance import pdist
from sklearn.cluster import AgglomerativeClustering

errors = 0
for rows in (24_000, 50_000, 65_537):
    for function in (pdist, linkage, AgglomerativeClustering().fit):
        try:
            function(np.ones((rows, 1)))
        except MemoryError:
            errors += 1
errors
"""
    result = await node.run(source, packages=["scikit-learn"], limits=LIMITS)
    assert result.value == 9, result.stderr or result.reason
