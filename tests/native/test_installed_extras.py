"""The packages of the installed extras, in the sandbox. `python3 make.py data` installs them."""

import bz2
import gzip
import lzma

import pytest

import wetware
from wetware.base.distribution.package_extras import COMPRESSION, EXTRAS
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
        pytest.skip(f"{package} is not installed: python3 make.py data {EXTRAS.get(package, 'data')}")


def run(source, **options):
    result = wetware.run(source, limits=LIMITS, **options)
    assert result.ok, result.stderr
    return result


@pytest.mark.parametrize("package", EXTRAS)
def test_each_package_of_the_extras_can_be_resolved_without_pip_and_then_imported(package):
    require(package)
    assert data_package.resolve_to_installed_wheels([package]) is not None
    run(f"import {MODULES.get(package, package)}", packages=[package])


def test_packages_of_the_e2b_interpreter_need_no_index_and_fit_into_one_program():
    require("pandas")
    names = data_package.INTERPRETER_PACKAGES.keys() & data_package.wheels().keys()
    assert data_package.installed_requirements(names).keys() == names
    assert run("import openpyxl; 1", packages=sorted(names)).value == 1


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


def test_lxml_can_parse_validate_and_transform_documents_in_the_sandbox():
    require("lxml")
    source = """
import os
from lxml import etree, html, objectify
tree = etree.parse("in.xml")
tree.write("out.xml.gz", compression=9, encoding="iso-8859-15")
unpacked = etree.parse("out.xml.gz", etree.XMLParser(decompress=True))
sheet = etree.XML('''<stylesheet version="1.0" xmlns="http://www.w3.org/1999/XSL/Transform"
  xmlns:math="http://exslt.org/math"><output method="text"/>
  <template match="/"><value-of select="math:max(//b)"/></template></stylesheet>''')
schema = etree.XMLSchema(etree.XML('<schema xmlns="http://www.w3.org/2001/XMLSchema">'
                                   '<element name="b" type="int"/></schema>'))
descriptor = os.open("in.xml", os.O_RDONLY)
os.close(descriptor)
for _ in range(3):
    etree.parse("in.xml")
{
    "text": [tree.getroot().text, unpacked.getroot().text],
    "xpath": tree.xpath("sum(//b)"),
    "xslt": str(etree.XSLT(sheet)(tree)),
    "valid": [schema.validate(etree.XML(each)) for each in ("<b>1</b>", "<b>x</b>")],
    "html": html.tostring(html.fromstring("<ul><li>a<li>&notin;</ul>"), encoding="unicode"),
    "objectify": objectify.parse("in.xml").getroot().b + 1,
    "files are closed": os.open("in.xml", os.O_RDONLY) == descriptor,
}
"""
    document = '<?xml version="1.0" encoding="shift_jis"?><a>売上<b>3</b><b>4</b></a>'.encode("shift_jis")
    result = run(source, packages=["lxml"], files={"in.xml": document})
    assert result.value == {
        "text": ["売上", "売上"],
        "xpath": 7,
        "xslt": "4",
        "valid": [True, False],
        "html": "<ul><li>a</li><li>∉</li></ul>",
        "objectify": 4,
        "files are closed": True,
    }
    assert b"<a>&#22770;&#19978;<b>" in gzip.decompress(result.files["out.xml.gz"])


@pytest.mark.parametrize("encoding", ["cp1252", "koi8-r", "shift_jis", "iso-2022-jp", "euc-jp", "utf-16"])
def test_lxml_loses_no_character_in_any_encoding(encoding):
    """The text is longer than libxml2's buffers, so their ends split characters."""
    require("lxml")
    source = """
from lxml import etree
element = etree.Element("a")
element.text = "aé€я上😀" * 20_000
etree.XML(etree.tostring(element, encoding=encoding, xml_declaration=True)).text == element.text
"""
    assert run(source, packages=["lxml"], values={"encoding": encoding}).value is True


def test_lxml_reads_gbk_but_refuses_to_write_it():
    require("lxml")
    source = """
from lxml import etree
element = etree.parse("in.xml").getroot()
try:
    etree.tostring(element, encoding="gbk")
except LookupError:
    print(element.text)
"""
    files = {"in.xml": '<?xml version="1.0" encoding="gbk"?><a>销售</a>'.encode("gbk")}
    assert run(source, packages=["lxml"], files=files).stdout == "销售\n"


def test_lxml_raises_errors_for_malformed_input_and_excessive_recursion():
    require("lxml")
    source = """
from lxml import etree
endless = etree.XML('''<stylesheet version="1.0" xmlns="http://www.w3.org/1999/XSL/Transform">
  <template match="/" name="again"><call-template name="again"/></template></stylesheet>''')
errors = []
for attempt in (
    lambda: etree.XML("<a><b></a>"),
    lambda: etree.XML("<a>" * 100_000),
    lambda: etree.XML("<a/>").xpath("(" * 100_000),
    lambda: etree.XSLT(endless)(etree.XML("<a/>")),
    lambda: etree.parse("missing.xml"),
):
    try:
        attempt()
    except Exception as error:
        errors.append(type(error).__name__)
errors
"""
    expected = ["XMLSyntaxError", "XMLSyntaxError", "XPathEvalError", "XSLTApplyError", "OSError"]
    assert run(source, packages=["lxml"]).value == expected


def test_python_docx_writes_and_reads_a_document():
    require("python-docx")
    source = """
import docx
document = docx.Document()
document.add_heading("Größe")
document.add_table(1, 2).cell(0, 1).text = "7"
document.save("report.docx")
again = docx.Document("report.docx")
again.paragraphs[0].text, again.tables[0].cell(0, 1).text
"""
    assert list(run(source, packages=["python-docx"]).value) == ["Größe", "7"]
