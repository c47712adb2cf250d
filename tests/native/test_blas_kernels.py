"""The BLAS in `native/blas`, compiled for the host, agrees with numpy in every variant of every routine."""

import ctypes
import itertools
import shutil
import subprocess
from pathlib import Path

import pytest

np = pytest.importorskip("numpy")
pytestmark = pytest.mark.slow

SOURCES = Path(__file__).parents[2] / "native" / "blas"
TYPES = {"s": np.float32, "d": np.float64, "c": np.complex64, "z": np.complex128}
# Empty, unpacked, partial tiles, and more than one block in each dimension.
SHAPES = [(0, 3, 2), (3, 2, 0), (1, 9, 40), (40, 1, 9), (3, 4, 5), (13, 11, 9), (133, 5, 261), (6, 517, 3)]
ROW_MAJOR, COLUMN_MAJOR = 101, 102
TRANSPOSES = {"N": 111, "T": 112, "C": 113}
XERBLA = 'int invalid; extern "C" int xerbla_(const char *, int *position) { return invalid = *position; }'
random = np.random.default_rng(0)


@pytest.fixture(scope="module")
def blas(tmp_path_factory):
    compiler = shutil.which("c++") or pytest.skip("needs a C++ compiler")
    folder = tmp_path_factory.mktemp("blas")
    (folder / "xerbla.cpp").write_text(XERBLA)
    sources = [*SOURCES.glob("*.cpp"), folder / "xerbla.cpp"]
    command = [
        compiler,
        "-std=c++23",
        "-shared",
        "-fPIC",
        "-Wl,-Bsymbolic",
        *sources,
        "-o",
        folder / "blas.so",
    ]
    built = subprocess.run(command, capture_output=True, text=True, check=False)
    if "__builtin_shufflevector" in built.stderr:
        pytest.skip("needs GCC 12 or Clang")
    assert built.returncode == 0, built.stderr
    return ctypes.CDLL(str(folder / "blas.so"))


def values(prefix, *shape):
    made = random.uniform(-1, 1, shape)
    return (made + 1j * random.uniform(-1, 1, shape) if prefix in "cz" else made).astype(TYPES[prefix])


def stored(matrix, order=COLUMN_MAJOR):
    """Return a copy surrounded by NaN, so that stray reads show, and its leading dimension."""
    rows, columns = matrix.shape
    frame = np.full((rows + 2, columns + 2), np.nan, matrix.dtype, order="C" if order == ROW_MAJOR else "F")
    frame[:rows, :columns] = matrix
    return frame[:rows, :columns], max(frame.strides) // frame.itemsize


def spaced(vector, increment):
    """Return the buffer that holds a vector with an increment, and the view of the vector in it."""
    buffer = np.full(max(len(vector) - 1, 0) * abs(increment) + 1, np.nan, vector.dtype)
    view = buffer[::increment][: len(vector)]
    view[:] = vector
    return buffer, view


def applied(transpose, matrix):
    return {"N": matrix, "T": matrix.T, "C": matrix.conj().T}[transpose]


def fortran(blas, name, *arguments):
    """Call a routine with every argument by address."""
    kind = TYPES[name[0]]
    arrays = [
        np.array(each, {int: np.int32, str: "S1"}.get(type(each), kind)) if np.isscalar(each) else each
        for each in arguments
    ]
    getattr(blas, f"{name}_")(*(ctypes.c_void_p(each.ctypes.data) for each in arrays))


def cblas(blas, name, *arguments):
    """Call a routine with integers and real scalars by value."""
    real = ctypes.c_float if name[0] in "sc" else ctypes.c_double
    held = [np.array(each, TYPES[name[0]]) if isinstance(each, complex) else each for each in arguments]
    routine = getattr(blas, f"cblas_{name}")
    routine.restype = real
    convert = {int: ctypes.c_int, float: real, np.ndarray: lambda array: ctypes.c_void_p(array.ctypes.data)}
    return routine(*(convert[type(each)](each) for each in held))


def scalars(prefix):
    return (0.5 - 2j, 1.5 + 1j) if prefix in "cz" else (-0.5, 1.5)


def assert_close(found, expected):
    tolerance = 2000 * np.finfo(found.dtype).eps
    np.testing.assert_allclose(found, expected, rtol=tolerance, atol=tolerance, equal_nan=False)


@pytest.mark.parametrize("prefix", TYPES)
def test_gemm_matches_numpy(blas, prefix):
    alpha, beta = scalars(prefix)
    for (m, n, k), ta, tb, order in itertools.product(SHAPES, "NTC", "NTC", (ROW_MAJOR, COLUMN_MAJOR, None)):
        a, b, c = values(prefix, m, k), values(prefix, k, n), values(prefix, m, n)
        result, ldc = stored(c, order)
        rest = (
            m,
            n,
            k,
            alpha,
            *stored(applied(ta, a), order),
            *stored(applied(tb, b), order),
            beta,
            result,
            ldc,
        )
        if order:
            cblas(blas, f"{prefix}gemm", order, TRANSPOSES[ta], TRANSPOSES[tb], *rest)
        else:
            fortran(blas, f"{prefix}gemm", ta, tb, *rest)
        assert_close(result, alpha * a @ b + beta * c)
        assert np.isfinite(result.base).sum() == m * n


def test_gemm_with_zero_beta_overwrites_nans_in_the_result_and_confines_an_infinite_input_to_its_row(blas):
    a, result = np.ones((13, 13), order="F"), np.full((13, 13), np.nan, order="F")
    a[12, 12] = np.inf
    fortran(blas, "dgemm", "N", "N", 13, 13, 13, 1.0, a, 13, np.ones((13, 13)), 13, 0.0, result, 13)
    assert result.tolist() == [[13] * 13] * 12 + [[np.inf] * 13]


def test_invalid_argument_is_reported_by_position(blas):
    a = np.ones((4, 4))
    fortran(blas, "dgemm", "N", "N", 4, 4, 4, 1.0, a, 3, a, 4, 0.0, a, 4)
    assert (ctypes.c_int.in_dll(blas, "invalid").value, a.sum()) == (8, 16)


@pytest.mark.parametrize("prefix", "sd")
def test_trsm_and_trmm_match_numpy(blas, prefix):
    for (m, n), side, triangle, transpose, diagonal in itertools.product(
        [(1, 1), (8, 3), (9, 17), (70, 41)], "LR", "UL", "NT", "UN"
    ):
        size = m if side == "L" else n
        full, b = (
            values(prefix, size, size) / size + 2 * np.eye(size, dtype=TYPES[prefix]),
            values(prefix, m, n),
        )
        a = np.triu(full) if triangle == "U" else np.tril(full)
        if diagonal == "U":
            np.fill_diagonal(a, 1)
        for name, factor in (("trmm", applied(transpose, a)), ("trsm", np.linalg.inv(applied(transpose, a)))):
            result, ldb = stored(b)
            fortran(
                blas,
                prefix + name,
                side,
                triangle,
                transpose,
                diagonal,
                m,
                n,
                2.0,
                *stored(full),
                result,
                ldb,
            )
            assert_close(result, 2 * (factor @ b if side == "L" else b @ factor))


@pytest.mark.parametrize("prefix", TYPES)
def test_syrk_and_syr2k_change_only_one_triangle(blas, prefix):
    alpha, beta = scalars(prefix)
    for (n, k), triangle, transpose in itertools.product([(1, 3), (33, 2), (75, 20)], "UL", "NT"):
        a, b, c = values(prefix, n, k), values(prefix, n, k), values(prefix, n, n)
        inside = applied("T" if triangle == "U" else "N", np.tri(n, dtype=bool))
        for order in (ROW_MAJOR, COLUMN_MAJOR):
            result, ldc = stored(c, order)
            options = (order, 121 if triangle == "U" else 122, TRANSPOSES[transpose])
            cblas(
                blas,
                f"{prefix}syrk",
                *options,
                n,
                k,
                alpha,
                *stored(applied(transpose, a), order),
                beta,
                result,
                ldc,
            )
            assert_close(result, np.where(inside, alpha * a @ a.T + beta * c, c))
        for name, factors, product in (("syrk", [a], a @ a.T), ("syr2k", [a, b], a @ b.T + b @ a.T)):
            if prefix in "sd":
                result, ldc = stored(c)
                given = [part for each in factors for part in stored(applied(transpose, each))]
                fortran(blas, prefix + name, triangle, transpose, n, k, alpha, *given, beta, result, ldc)
                assert_close(result, np.where(inside, alpha * product + beta * c, c))


@pytest.mark.parametrize("prefix", TYPES)
def test_gemv_matches_numpy(blas, prefix):
    alpha, beta = scalars(prefix)
    orders = (ROW_MAJOR, COLUMN_MAJOR, *([None] if prefix in "sd" else []))
    for (m, n), transpose, incx, incy, order in itertools.product(
        [(1, 5), (5, 1), (37, 23)], "NTC", (1, -2), (1, -1, 3), orders
    ):
        a, x, y = values(prefix, m, n), values(prefix, n), values(prefix, m)
        (buffer, result), given = spaced(y, incy), applied(transpose, a)
        rest = (*given.shape, alpha, *stored(given, order), spaced(x, incx)[0], incx, beta, buffer, incy)
        if order:
            cblas(blas, f"{prefix}gemv", order, TRANSPOSES[transpose], *rest)
        else:
            fortran(blas, f"{prefix}gemv", transpose, *rest)
        assert_close(result, alpha * a @ x + beta * y)


@pytest.mark.parametrize("prefix", "sd")
def test_symv_and_ger_match_numpy(blas, prefix):
    for n, triangle, incx, incy in itertools.product((1, 37), "UL", (1, -2), (1, 3)):
        a, x, y = values(prefix, n, n), values(prefix, n), values(prefix, n)
        half, (buffer, result) = np.triu(a) if triangle == "U" else np.tril(a), spaced(y, incy)
        fortran(
            blas, f"{prefix}symv", triangle, n, 2.0, *stored(a), spaced(x, incx)[0], incx, 0.5, buffer, incy
        )
        assert_close(result, 2 * (half + half.T - np.diag(a.diagonal())) @ x + y / 2)
        result, lda = stored(a)
        fortran(
            blas, f"{prefix}ger", n, n, 2.0, spaced(x, incx)[0], incx, spaced(y, incy)[0], incy, result, lda
        )
        assert_close(result, a + 2 * np.outer(x, y))


@pytest.mark.parametrize("prefix", TYPES)
def test_dot_and_axpy_match_numpy(blas, prefix):
    alpha = scalars(prefix)[0]
    for n, incx, incy in itertools.product((0, 3, 601), (1, -2), (1, 3)):
        x, y, found = values(prefix, n), values(prefix, n), values(prefix, 1)
        buffer, result = spaced(y, incy)
        vectors = (spaced(x, incx)[0], incx, buffer, incy)
        if prefix in "sd":
            found[0] = cblas(blas, f"{prefix}dot", n, *vectors)
        else:
            cblas(blas, f"{prefix}dotc_sub", n, *vectors, found)
            assert_close(found, x.conj() @ y)
            cblas(blas, f"{prefix}dotu_sub", n, *vectors, found)
        assert_close(found, x @ y)
        cblas(blas, f"{prefix}axpy", n, alpha, *vectors)
        assert_close(result, alpha * x + y)
