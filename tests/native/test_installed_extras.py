"""The packages of the installed extras, in the sandbox. `python3 make.py data` installs them."""

import bz2
import lzma

import pytest

import wetware
from wetware.base.package_extras import COMPRESSION, EXTRAS
from wetware.wasm.python import data_package

pytestmark = pytest.mark.nightly

LIMITS = {"memory": "1GiB", "deadline": "10m"}
MODULES = {
    COMPRESSION: "_lzma",
    "lxml": "lxml.etree",
    "matplotlib": "matplotlib.pyplot",
    "pillow": "PIL.Image",
    "scikit-learn": "sklearn.linear_model",
    "scipy": "scipy.linalg",
}
TEXT = b"wetware " * 1000


def require(package):
    if package not in data_package.wheels():
        pytest.skip(f"{package} is not installed: python3 make.py data {EXTRAS[package]}")


def run(source, **options):
    result = wetware.run(source, limits=LIMITS, **options)
    assert result.ok, result.stderr
    return result


@pytest.mark.parametrize("package", EXTRAS)
def test_each_package_resolves_without_pip_and_imports(package):
    require(package)
    assert data_package.resolve([package]) is not None
    run(f"import {MODULES.get(package, package)}", packages=[package])


def test_bz2_and_lzma_exchange_data_with_the_host():
    require(COMPRESSION)
    source = """
import bz2, lzma, shutil, tarfile, zipfile
text = bz2.open("in.bz2").read()
decompressor = lzma.LZMADecompressor(format=lzma.FORMAT_XZ)
assert text == decompressor.decompress(open("in.xz", "rb").read(), max_length=-1)
open("out.bz2", "wb").write(bz2.compress(text))
open("out.xz", "wb").write(lzma.compress(text))
for kind in ("bz2", "xz"):
    with tarfile.open(f"/tmp/a.tar.{kind}", f"w:{kind}") as archive:
        archive.add("in.xz")
    shutil.unpack_archive(f"/tmp/a.tar.{kind}", f"/tmp/{kind}")
for method in (zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA):
    with zipfile.ZipFile("/tmp/a.zip", "w", method) as archive:
        archive.writestr("text", text)
    assert zipfile.ZipFile("/tmp/a.zip").read("text") == text
errors = []
for module, name in ((bz2, "in.bz2"), (lzma, "in.xz")):
    damaged = bytearray(open(name, "rb").read())
    damaged[30] ^= 255
    try:
        module.decompress(damaged)
    except Exception as error:
        errors.append(type(error).__name__)
errors
"""
    result = run(source, files={"in.bz2": bz2.compress(TEXT), "in.xz": lzma.compress(TEXT)})
    assert bz2.decompress(result.files["out.bz2"]) == lzma.decompress(result.files["out.xz"]) == TEXT
    assert result.value == ["OSError", "LZMAError"]


def test_pandas_reads_compressed_files():
    require("pandas")
    source = "import glob, pandas; [int(pandas.read_csv(name).a.sum()) for name in glob.glob('t.*')]"
    files = {"t.csv.bz2": bz2.compress(b"a\n1\n2\n"), "t.csv.xz": lzma.compress(b"a\n1\n2\n")}
    assert run(source, packages=["pandas"], files=files).value == [3, 3]
