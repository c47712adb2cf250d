"""Random array and table expressions give the same values and dtypes in the sandbox as on the host."""

import random

import native_python
import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Limits
from wetware.wasm.python import data_package

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(3600), OTHER_MODE_NIGHTLY]

COUNT = 10_000
ARRAYS = {
    "f": "np.random.default_rng(1).normal(size=(4, 5)).round(3)",
    "g": "np.random.default_rng(2).uniform(0.5, 3, size=5).round(3)",
    "i": "np.random.default_rng(3).integers(-9, 9, (4, 5))",
    "j": "np.random.default_rng(4).integers(1, 9, 5)",
    "b": "np.random.default_rng(5).integers(0, 2, (4, 5)).astype(bool)",
}
BINARY = ("+", "-", "*", "<", ">=", "==", "!=")
UNARY = ("np.abs({})", "np.sort({}, axis=-1)", "np.cumsum({}, axis=-1)", "np.flip({})", "(-(1 * {}))")
UNARY += ("np.where({} > 0, 1.5, 2)", "np.clip({}, -2, 2)", "np.diff({}, prepend=0)", "np.floor({} * 0.7)")
LAST = ("{}.sum()", "{}.max(axis=0)", "{}.argmin()", "np.unique({})", "{}.T", "{}.mean(axis=-1)", "{}.shape")
LAST += ("np.linalg.inv(1.0 * ({0} + f * 0)[:1, :1])", "np.linalg.cholesky(1.0 * ({0} + f * 0)[:1, :1])")
LAST += ("np.append({}, 1)", "np.argsort({}, axis=-1, kind='stable')", "{}.any()", "np.nonzero({})[0]", "{}")
RUN = """
import numpy as np
np.set_printoptions(precision=9)
names = {name: eval(text, {"np": np}) for name, text in arrays.items()} | {"np": np}
found = []
for text in expressions:
    try:
        value = np.asarray(eval(text, names))
        if value.dtype.kind == "f":
            value = np.round(value, 9) + 0.0  # of two equal zeros, either sign may be found
        found.append(f"{value.dtype} {value.tolist()}")
    except Exception as error:
        found.append(type(error).__name__)
found
"""


def expression(chance, depth):
    if not depth:
        return chance.choice(list(ARRAYS))
    if chance.random() < 0.5:
        return f"({expression(chance, depth - 1)} {chance.choice(BINARY)} {expression(chance, depth - 1)})"
    return chance.choice(UNARY).format(expression(chance, depth - 1))


TABLES = """
import warnings
import numpy as np, pandas as pd
warnings.simplefilter("ignore")
chance = np.random.default_rng(1)
t = pd.DataFrame({
    "a": chance.integers(-9, 9, 30),
    "b": chance.normal(size=30).round(3),
    "c": chance.choice(["tea", "milk", "", "Bread"], 30),
    "d": pd.date_range("2024-02-27", periods=30, freq="7h"),
    "e": chance.integers(0, 2, 30).astype(bool),
})
t.loc[::7, "b"] = np.nan
u = pd.DataFrame({"c": ["tea", "milk", "rice"], "g": [1.5, 2.5, 3.5]})

def told(value):
    if isinstance(value, (pd.Series, pd.DataFrame)):
        kinds = value.dtypes if isinstance(value, pd.DataFrame) else [value.dtype]
        names = [str(kind) for kind in kinds]
        return " ".join([*names, value.to_json(orient="split", double_precision=8, date_format="iso")])
    return f"{value:.8g}" if isinstance(value, float) else str(value)

found = []
for text in expressions:
    try:
        found.append(told(eval(text)))
    except Exception as error:
        found.append(type(error).__name__)
found
"""
COLUMNS = ("{t}.a", "{t}.b", "{t}.e", "{t}.a", "{t}.b")
OF_COLUMNS = (
    "{}.shift()",
    "{}.fillna(0)",
    "{}.rank()",
    "{}.cumsum()",
    "{}.diff()",
    "{}.abs()",
    "{}.clip(-1, 2)",
)
OF_COLUMNS += ("{}.rolling(3).mean()", "{}.rolling(2, min_periods=1).max()", "{}.ewm(alpha=0.5).mean()")
OF_COLUMNS += (
    "({} > 1)",
    "{}.expanding().sum()",
    "{}.where(t.e)",
    "{}.interpolate()",
    "{}.sort_values(kind='stable')",
)
OF_TABLES = (
    "{t}.sort_values(['c', 'a', 'b'])",
    "{t}.head(9)",
    "{t}[{c} > 0]",
    "{t}.assign(b={c})",
    "{t}.dropna()",
)
OF_TABLES += ("{t}.drop_duplicates('c')", "{t}.merge(u, on='c', how='outer')", "pd.concat([{t}, t])")
OF_TABLES += (
    "{t}.merge(u, on='c', how='left')",
    "{t}.query('a > b')",
    "{t}.nlargest(5, 'a')",
    "{t}.iloc[::-1]",
)
LAST_OF_TABLES = ("{t}.groupby('c')[['a', 'b']].sum()", "{t}.groupby(['c', 'e']).b.agg(['min', 'count'])")
LAST_OF_TABLES += (
    "{t}.pivot_table(index='c', columns='e', values='b', margins=True)",
    "{t}.describe()",
    "{t}",
)
LAST_OF_TABLES += (
    "{t}.melt(id_vars='c', value_vars=['a', 'b'])",
    "pd.crosstab({t}.c, {t}.e)",
    "{t}.to_csv()",
)
LAST_OF_TABLES += ("{t}.set_index('d')[['a', 'b']].resample('D').sum()", "{t}.corr(numeric_only=True)")
LAST_OF_TABLES += (
    "{t}.c.str.upper()",
    "{t}.c.value_counts()",
    "{t}.d.dt.dayofweek",
    "{t}.groupby('c').a.cumsum()",
)
LAST_OF_TABLES += (
    "{t}.groupby('e').b.rolling(2).sum()",
    "{t}.groupby(['c', 'e']).a.sum().unstack()",
    "{t}.c.str.len()",
)
LAST_OF_COLUMNS = (
    "{}.sum()",
    "{}.mean()",
    "{}.std()",
    "{}.median()",
    "{}.quantile(0.3)",
    "{}.nunique()",
    "{}",
)
LAST_OF_COLUMNS += (
    "{}.value_counts().sort_index()",
    "{}.groupby(t.c).sum()",
    "{}.idxmax()",
    "{}.isna().sum()",
)


def column(chance, depth):
    if not depth:
        return chance.choice(COLUMNS).format(t=table(chance, chance.randint(0, 1)))
    if chance.random() < 0.3:
        return f"({column(chance, depth - 1)} {chance.choice(BINARY[:3])} {column(chance, 0)})"
    return chance.choice(OF_COLUMNS).format(column(chance, depth - 1))


def table(chance, depth):
    if not depth:
        return "t"
    return chance.choice(OF_TABLES).format(t=table(chance, depth - 1), c=column(chance, 0))


def of_tables(chance):
    if chance.random() < 0.5:
        return chance.choice(LAST_OF_TABLES).format(t=table(chance, chance.randint(0, 2)))
    return chance.choice(LAST_OF_COLUMNS).format(column(chance, chance.randint(0, 2)))


def of_arrays(chance):
    return chance.choice(LAST).format(expression(chance, chance.randint(1, 3)))


@pytest.mark.search
@pytest.mark.parametrize(
    ("package", "source", "made", "given"),
    [("numpy", RUN, of_arrays, {"arrays": ARRAYS}), ("pandas", TABLES, of_tables, {})],
    ids=["numpy", "pandas"],
)
async def test_random_expressions_match_native_results(node, package, source, made, given):
    if data_package.package_directory() is None:
        pytest.skip("wetware-data is not installed: python3 make.py data")
    chance = random.Random(7)
    expressions = [made(chance) for _ in range(COUNT)]
    values = {**given, "expressions": expressions}
    limits = Limits(memory="1GiB", deadline="1h")
    result = await node.run(source, packages=[package], values=values, limits=limits)
    assert result.ok, result.stderr or result.reason
    expected = native_python.run(source, values)
    differ = [
        (text, here, there)
        for text, here, there in zip(expressions, result.value, expected, strict=True)
        if here != there
    ]
    assert not differ, f"{len(differ)} of {COUNT} differ: {differ[:5]}"
