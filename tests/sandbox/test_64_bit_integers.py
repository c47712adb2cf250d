"""The sandbox's numpy and pandas compute with 64-bit integers, and the index's 32-bit numpy warns."""

import platform

import native_python
import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware import Limits
from wetware.wasm.python import data_package

pytestmark = [NEEDS_PYTHON_GUESTS, pytest.mark.timeout(3600), OTHER_MODE_NIGHTLY]
needs_data = pytest.mark.skipif(
    data_package.package_directory() is None, reason="wetware-data is not installed: python3 make.py data"
)
needs_x86 = pytest.mark.skipif(platform.machine() != "x86_64", reason="other CPUs cast floats differently")

EVALUATE = '''
import warnings
import numpy as np
warnings.simplefilter("ignore")
BIG = 2**32
a, i, m = np.array([3, 1, 2, 1]), np.array([2, 0]), np.arange(6).reshape(2, 3)
words = np.array(["tea", "milk"])

def after(array, change):
    array = array.copy()
    change(array)
    return array

def cast(values, source, target):
    """Cast each value alone, and return the results with their warnings."""
    found = []
    for value in values:
        array = np.array([value]).astype(source)
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            result = array.astype(target).tolist()
        found.append((result, [str(each.message) for each in caught]))
    return found

def kinds_of_error(text):
    try:
        eval(text)
    except Exception as error:
        return isinstance(error, MemoryError), isinstance(error, ValueError), "2 GiB" in str(error)

exec(setup)
found = []
for text in expressions:
    np.random.seed(7)
    try:
        found.append(repr(eval(text)))
    except Exception as error:
        found.append(type(error).__name__)
found
'''


def cases(text):
    """Return the expressions of a text, which are separated by semicolons or line breaks."""
    return [each.strip() for each in text.replace("\n", ";").split(";") if each.strip()]


DEFAULT_INTEGER = cases("""
np.arange(100_000).sum(); np.array([2**31 - 1]) + 1; np.array([100_000]) ** 2; np.arange(1, 21).prod()
np.dtype(int); np.dtype("int"); np.dtype("uint"); np.int_; np.uint; np.iinfo(int).max; np.zeros(2, int)
np.array([4e9]).astype(int); np.array(["4000000000"]).astype(int); np.full(2, 7); np.array([1], "int32")
np.full(3, 2**30, "int32").sum(); np.full(3, 2**30, "int32").cumsum(); np.full(3, 2**31, "uint32").sum()
np.full(9, 99, "int8").prod(); (a > 1).sum(); (a > 1).cumsum(); (a > 1) * BIG; np.trace(m.astype("int32"))
np.add(2**31 - 1, 1); np.square(100_000); np.negative(1); np.left_shift(1, 40); np.power(10, 12); a @ a
np.where(a > 1, 1, 0); np.result_type(1); np.result_type(True, 1); np.int8(1) + np.array(1); np.ldexp(1.0, a)
np.fromiter(range(2), int); np.loadtxt(["4000000000"], dtype=int); np.genfromtxt(["1 2"], dtype=None)
np.vectorize(lambda x: x * 2)(a); np.indices((1, 2)); np.mgrid[0:2]; np.eye(2, dtype=int); np.r_[1, 2]
np.strings.str_len(words); np.strings.find(words, "m"); np.strings.count(words, "e"); a.tobytes()
np.strings.str_len(words.astype("T")); np.strings.find(words.astype("T"), "m"); np.ma.array(a).sum()
np.strings.expandtabs(["a\\tb"])[0]; np.strings.slice(words, 1, BIG); np.array([(1, 2)], "i8,i4")
np.array([2**31 + 5]).astype("int32"); np.array([2**30], "int32") * 4; np.can_cast(int, "int32")
""")
INDEX_RESULTS = cases("""
a.argsort(kind="stable") * 2**30; np.argpartition([3, 1, 2], 1); np.lexsort((a, a)); a.argmax(); m.argmin(0)
m.argmax(1, keepdims=True); m.argmax(0, out=np.zeros(3, int)); np.nanargmax([1.0, 2]); np.matrix(m).argmax(1)
np.nonzero(m); np.where(a > 1); np.flatnonzero(a); np.argwhere(m); np.count_nonzero(a); np.count_nonzero(m, 0)
np.bincount(np.zeros(100_000, int)) ** 2; np.bincount(a[:0]); np.bincount(a, a); np.searchsorted([1, 5], 3)
np.digitize(a, [2]); np.unique(a, True, True, True); np.unique(m, return_inverse=True, axis=1); np.ix_(i, [])
np.histogram(a, 2); np.histogram(a, [0, 2, 4]); np.histogram(a.astype("int32"), "auto"); np.triu_indices(2)
np.unravel_index(a, (2, 2)); np.unravel_index(3, (2, 2)); np.ravel_multi_index((i, i), (3, 3))
np.ma.count(m, 0); np.unravel_index(a * BIG + 5, (2**20, 2**20)); np.unravel_index(BIG, (2**20, 2**20), "F")
np.unravel_index(BIG, (2, 2)); np.unravel_index(1, (2**30,) * 3); np.ravel_multi_index((i + BIG, i), (3, 3))
np.ravel_multi_index((i + 2**19, i), (2**20, 2**20)); np.ravel_multi_index((i + BIG, i), (3, 3), "wrap")
np.ravel_multi_index((i, i, i), (2**30,) * 3); np.ravel_multi_index((i, i + 2**19), (2**20,) * 2, order="F")
np.intersect1d(a, i, return_indices=True); np.ma.array(a, mask=a == 1).argsort(); np.diag_indices(2)
""")
INDEX_ARGUMENTS = cases("""
a[i]; m[i // 2, i]; a.flat[i]; a[i.astype("uint64")]; a[i.astype(">i8")]; a[i[::-1]]; a.take(i); a.repeat(a)
after(a, lambda x: x.put(i, 9)); after(a, lambda x: np.add.at(x, i, 1)); after(a, lambda x: x.partition(i))
np.choose(i, [5, 6, 7]); np.add.reduceat(a, i); np.searchsorted(a, 2, sorter=a.argsort()); np.delete(a, i)
np.insert(a, i, 0); np.take_along_axis(m, m.argsort(), 1); np.split(a, i); np.tile(a, i); np.pad(a, i)
np.zeros(i); m.transpose(i // 2); np.roll(a, i[0]); np.isin(a + BIG, [BIG + 1]); np.add.reduceat(a, i * 1.0)
a[i + BIG]; a[i - BIG]; a[[BIG]]; m[0, i + BIG]; a.flat[i + BIG]
a[i.astype("uint32") + 2**31]; a.take(i + BIG); after(a, lambda x: x.put(i + BIG, 9))
after(a, lambda x: x.__setitem__(i + BIG, 9)); after(a, lambda x: np.add.at(x, i + BIG, 1))
np.add.reduceat(a, i + BIG); np.delete(a, i + BIG); np.take_along_axis(a, i + BIG, 0)
""")
RANDOM = [
    f"np.random.{call}"
    for call in cases("""
    randint(0, 100, 3); randint(10**12); randint(-(2**40), [1, 2**40]); randint(9, size=2, dtype="int32")
    random_integers(1, 6, 3); choice(9, 3); choice(9, 3, p=[1 / 9] * 9); choice(9, 3, False, [1 / 9] * 9)
    permutation(5); binomial(10, 0.5, 3); binomial(10**10, 0.5); binomial([5, 10**10], 0.5); poisson(1e10, 2)
    poisson(3, 3); geometric(1e-10, 2); zipf(1.1, 9); logseries(0.9, 3); negative_binomial(5, 0.5, 3)
    hypergeometric(20, 30, 15, 3); multinomial(10**10, [0.5, 0.5]); RandomState(1).tomaxint(2)
    default_rng(1).integers(9, size=3); default_rng(1).choice(9, 3, p=[1 / 9] * 9)
    default_rng(1).permutation(5); default_rng(1).multinomial([3, 4], [0.5, 0.5])
    default_rng(0).choice(10**10, 3, replace=False); default_rng(0).choice(2**31 + 1, (2, 2), replace=False)
    default_rng(0).choice(2**63 - 1, 3, replace=False, shuffle=False); default_rng(0).choice(10**10, 3)
    """)
]
TABLE = """
import pandas as pd
t = pd.DataFrame({"id": [4_000_000_000, 5_000_000_000, 1], "k": ["x", "y", "x"], "f": [1.5, None, 4e9]})
small = pd.Series([2**30] * 3, dtype="int32")
same = pd.DataFrame({"k": np.zeros(2**16, int)})
keys = pd.Index(np.arange(2**16) // 2)
"""
PANDAS = cases("""
t.id.astype(int); t.f.dropna().astype(int); t.id.astype(str).astype(int); pd.Series(np.arange(3)) * BIG
small.sum(); small.cumsum(); small.astype("Int32").sum(); small.astype("Int32").to_frame().sum(min_count=9)
small.groupby(t.k).sum(); (t.id > 1).groupby(t.k).sum(); (t.id > 1).sum(); t.k.value_counts(); t.count()
t.groupby("k").size(); t.groupby("k").ngroup(); t.groupby("k").cumcount(); t.groupby("k").f.ffill()
t.groupby("k").indices; t.groupby("k").id.idxmax(); t.groupby("k").id.nunique(); t.groupby("k").id.shift()
pd.factorize(t.k)[0]; t.k.astype("category").cat.codes; t.set_index(["k", "id"]).index.codes; t.id.argsort()
t.index.get_indexer([2, 9]); t.id.searchsorted(1); t.id.argmax(); t.k.str.len(); t.k.str.count("x")
pd.get_dummies(t.k, dtype=int).dtypes; pd.cut(t.id, 2, labels=False); pd.crosstab(t.k, t.id)
pd.IntervalIndex.from_breaks(range(200)).get_indexer([0.5, 150.5]); t.merge(t, on="k"); t.explode("k")
t.iloc[[BIG]]; t.take([BIG]); t.id.iloc[np.array([BIG])]; t.id.reindex([BIG]); t.id.loc[[BIG]]
pd.to_datetime(["2024-01-01"]).astype(int); t.id.rolling(2).sum(); t.pivot(index="id", columns="k")
t.index.to_numpy(); keys.astype(object).get_indexer_non_unique(keys.astype(object))
keys.astype(str)[:50_000].get_indexer_non_unique(keys.astype(str)[:50_000])
keys.astype("Int64").get_indexer_non_unique(keys.astype("Int64"))
""")
FLOATS = """
edges = [sign * 2.0**bits for sign in (1, -1) for bits in (0, 7, 8, 15, 16, 31, 32, 63, 64)]
floats = [edge + step for edge in edges for step in (-1, -0.5, 0, 0.5)]
floats += [np.nan, np.inf, -np.inf, 300.7, 3e9, 5e9, 1e19, -1e19, 1e30, np.nextafter(2.0**63, 0)]
"""
CASTS = [
    f"cast(floats, {source!r}, {target!r})"
    for source in ("float16", "float32", "float64", ">f8", "longdouble", "complex128")
    for target in ("i1", "u1", "i2", "u2", "i4", "u4", "i8", "u8", "m8[ns]")
] + cases("""
np.array(floats).astype(int); np.array(floats)[::2].astype("uint8"); np.float64("nan").astype(int)
after(a, lambda x: x.__setitem__(i, np.array([np.nan, -1e30]))); np.full(2, np.nan, int)
np.add(floats, 0, out=np.zeros(len(floats), "int32"), casting="unsafe")
np.errstate(invalid="raise")(np.array([np.nan]).astype)(int)
""")
HUGE_ARRAYS = cases("""
np.ones((20_000, 20_000)); np.zeros(BIG); np.arange(BIG + 1); np.pad(a, BIG); np.tile(a, 2**30)
np.broadcast_to(1, BIG); np.ones((2**16, 1)) * np.ones(2**16); np.ones(2**16).repeat(2**16)
np.ones(2**16).repeat(np.full(2**16, 2**16)); m[np.zeros((2**16, 1), int), np.zeros(2**16, int)]
np.broadcast(np.ones((2**16, 1)), np.ones(2**16))
""")
HUGE_TABLES = [
    f"same.merge(same, on='k', how={how!r}, sort={sort})"
    for how in ("inner", "left", "right", "outer")
    for sort in (False, True)
] + cases("""
same.merge(same[:50_000], on="k"); same.merge(same, how="cross"); same.set_index("k").loc[same.k]
same.set_index("k").join(same.set_index("k")); pd.MultiIndex.from_product([same.index, same.index])
same.set_index([same.index, same.index]).unstack()
""")
TOO_LARGE = cases("""
a.take(i + BIG, mode="wrap"); a.take(np.int64(BIG)); a.repeat(a + BIG); np.bincount(a + BIG)
np.bincount([BIG]); np.choose(i + BIG, [5, 6, 7]); np.partition(a, BIG)
np.searchsorted(a, 2, sorter=a.argsort() + BIG); np.tile(a, BIG)
a[np.array(BIG)]; a[np.int64(BIG)]; a.take([i + BIG]); a.take([np.int64(BIG)]); a.repeat(np.uint64(BIG))
""")


async def evaluate(node, package, expressions, setup=""):
    values = {"expressions": expressions, "setup": setup}
    limits = Limits(memory="1GiB", deadline="1h")
    result = await node.run(EVALUATE, packages=[package], values=values, limits=limits)
    unexpected = [line for line in result.stderr.splitlines() if "cannot detect floating-point" not in line]
    assert (result.ok, unexpected) == (True, []), result.reason
    return dict(zip(expressions, result.value, strict=True))


@needs_data
@pytest.mark.nightly
@pytest.mark.parametrize(
    ("package", "expressions", "setup"),
    [
        ("numpy", DEFAULT_INTEGER + INDEX_RESULTS + INDEX_ARGUMENTS + RANDOM, ""),
        ("pandas", PANDAS, TABLE),
        pytest.param("numpy", CASTS, FLOATS, marks=needs_x86),
    ],
    ids=["numpy", "pandas", "casts"],
)
async def test_expressions_give_the_same_results_as_on_a_64_bit_machine(node, package, expressions, setup):
    found = await evaluate(node, package, expressions, setup)
    native = native_python.run(EVALUATE, {"expressions": expressions, "setup": setup})
    assert {"NameError", "SyntaxError", "AttributeError"}.isdisjoint(native)
    expected = dict(zip(expressions, native, strict=True))
    differ = [f"{text}: {found[text]} != {value}" for text, value in expected.items() if found[text] != value]
    assert not differ, "\n".join(differ)


@needs_data
@pytest.mark.nightly
@pytest.mark.parametrize(
    ("package", "expressions", "setup"),
    [("numpy", HUGE_ARRAYS, ""), ("pandas", HUGE_TABLES, TABLE)],
    ids=["numpy", "pandas"],
)
async def test_result_of_2_gib_or_more_raises_an_error_that_is_both_a_memory_error_and_a_value_error(
    node, package, expressions, setup
):
    found = await evaluate(node, package, [f"kinds_of_error({text!r})" for text in expressions], setup)
    assert {text: value for text, value in found.items() if value != "(True, True, True)"} == {}


@needs_data
@pytest.mark.nightly
async def test_index_or_size_that_exceeds_32_bits_raises_an_error(node):
    found = await evaluate(node, "numpy", TOO_LARGE)
    errors = {"IndexError", "OverflowError", "ValueError"}
    assert {text: value for text, value in found.items() if value not in errors} == {}


@pytest.mark.slow
async def test_numpy_with_32_bit_integers_causes_one_warning_per_run_or_session(node, tmp_path):
    for name, default in (("narrow", "int32"), ("wide", "int64")):
        (tmp_path / name).mkdir()
        module = f"class int32: ...\nclass int64: ...\nint_ = {default}"
        make_wheel(tmp_path / name, "numpy", files={"numpy/__init__.py": module})
    narrow, wide = (["numpy", tmp_path / name] for name in ("narrow", "wide"))
    source = "import warnings; warnings.simplefilter('error'); import numpy; import numpy"
    warning = "warning: this numpy's default integer is int32"
    assert (await node.run(source, packages=wide)).stderr == ""
    for imports in ([], ["numpy"]):
        async with node.interpreter(packages=narrow, imports=imports) as python:
            results = [await python.run(source) for _ in range(2)]
        assert [(each.ok, each.stderr.count(warning)) for each in results] == [(True, 1), (True, 0)], imports
    assert (await node.run(source, packages=narrow, imports=["numpy"])).stderr.count(warning) == 1


@needs_data
@pytest.mark.slow
async def test_request_to_raise_floating_point_errors_causes_one_warning(node):
    async with node.interpreter(packages=["numpy"]) as python:
        quiet = await python.run("import numpy as np\nnp.seterr(all='ignore'); np.linalg.inv(np.eye(2))")
        assert (quiet.ok, quiet.stderr) == (True, "")
        results = [await python.run("with np.errstate(all='raise'): np.ones(1) / 0") for _ in range(2)]
    assert [each.stderr.count("cannot detect floating-point errors") for each in results] == [1, 0]
