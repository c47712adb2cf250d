"""Checks the table in docs/reference/packages.md of packages that other sandboxes preinstall."""

import re
from pathlib import Path

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Limits
from wetware.base.distribution.package_extras import EXTRAS
from wetware.base.distribution.unavailable_packages import ALTERNATIVES
from wetware.errors import LocalError
from wetware.wasm.python import data_package

pytestmark = OTHER_MODE_NIGHTLY

ROOT = Path(__file__).parent.parent.parent
WORK = {
    "aiohttp": "from aiohttp import web; web.json_response({'a': 1}).text == '{\"a\": 1}'",
    "beautifulsoup4": "import bs4; bs4.BeautifulSoup('<p>tea</p>', 'html.parser').p.text == 'tea'",
    "bokeh": "from bokeh import embed, plotting; 'doc' in embed.json_item(plotting.figure())",
    "arro3-io": "import arro3.io; from arro3.core import *; Array([7], DataType.int8()).to_pylist() == [7]",
    "bcrypt": "import bcrypt; bcrypt.checkpw(b'a', bcrypt.hashpw(b'a', bcrypt.gensalt(4)))",
    "cffi": "import cffi; cffi.FFI().new('int[]', [7])[0] == 7",
    "cryptography": """
from cryptography.fernet import Fernet
cipher = Fernet(Fernet.generate_key())
cipher.decrypt(cipher.encrypt(b"tea")) == b"tea" """,
    "meteorjson": "import meteorjson; meteorjson.loads(meteorjson.dumps([7])) == [7]",
    "ormsgpack": "import ormsgpack; ormsgpack.unpackb(ormsgpack.packb([7])) == [7]",
    "html5lib": "import html5lib; ''.join(html5lib.parse('<p>tea').itertext()) == 'tea'",
    "imageio": """
import imageio.v3 as images, numpy
images.imwrite("a.png", numpy.eye(2, dtype="u1"))
images.imread("a.png").sum() == 2""",
    "jinja2": "import jinja2; jinja2.Template('{{ a | e }}').render(a='<') == '&lt;'",
    "joblib": "from joblib import Parallel, delayed; Parallel()(delayed(abs)(n) for n in (-1, 2)) == [1, 2]",
    "lxml": "from lxml import etree; etree.fromstring('<a><b>tea</b></a>').xpath('b/text()') == ['tea']",
    "nltk": "from nltk.stem import PorterStemmer; PorterStemmer().stem('running') == 'run'",
    "numpy": "import numpy as np; (np.append([[1, 2]], 3) @ np.ones(3)).item() == 6",
    "openpyxl": """
import openpyxl
book = openpyxl.Workbook()
book.active["A1"] = 7
book.save("a.xlsx")
openpyxl.load_workbook("a.xlsx").active["A1"].value == 7""",
    "pandas": "import pandas as pd; pd.DataFrame({'a': [1, 1], 'b': [2, 3]}).groupby('a').b.sum()[1] == 5",
    "pdfplumber": """
import pdfplumber
from PIL import Image
Image.new("L", (2, 3)).save("a.pdf")
pdfplumber.open("a.pdf").pages[0].images[0]["srcsize"] == (2, 3)""",
    "plotly": "import plotly.graph_objects as go; 'plotly' in go.Figure(go.Bar(y=[1]))._repr_html_()",
    "pytest": """
import pytest
open("test_a.py", "w").write(
    "def test_tmp_path_is_writable(tmp_path): assert (tmp_path / 'a').write_text('b') == 1")
open("test_b.py", "w").write(
    "def test_printed_text_is_captured(capfd): print(1); assert capfd.readouterr().out.strip() == '1'")
open("test_c.py", "w").write("def test_false_assertion_fails(): assert False")
pytest.main(["-q", "test_a.py", "test_b.py"]) == 0 and pytest.main(["-q", "test_c.py"]) == 1""",
    "matplotlib": "import matplotlib.pyplot as plt; plt.plot([1, 2])[0].get_ydata()[1] == 2",
    "pillow": "from PIL import Image; Image.new('L', (2, 3)).rotate(90, expand=True).size == (3, 2)",
    "scikit-learn": "from sklearn.svm import SVC; SVC().fit([[0], [1]], [3, 4]).predict([[1]])[0] == 4",
    "scipy": "from scipy import linalg; linalg.solve([[2, 0], [0, 4]], [2, 8])[1] == 2",
    "seaborn": "import seaborn; len(seaborn.histplot([1, 2, 2], bins=2).patches) == 2",
    "python-docx": """
import docx
document = docx.Document()
document.add_paragraph("tea")
document.save("a.docx")
docx.Document("a.docx").paragraphs[0].text == "tea" """,
    "pytz": """
import datetime, pytz
pytz.timezone("Asia/Tokyo").utcoffset(datetime.datetime(2024, 1, 1)).seconds == 9 * 3600""",
    "requests": """
import requests
requests.Request("GET", "http://a", params={"b": 1}).prepare().url == "http://a/?b=1" """,
    "sympy": "import sympy; str(sympy.integrate(sympy.Symbol('x') * 2)) == 'x**2'",
    "tabulate": "from tabulate import tabulate; tabulate([[1, 2]], tablefmt='plain') == '1  2'",
    "textblob": "from textblob import TextBlob; TextBlob('What a great day').sentiment.polarity > 0",
    "tornado": "from tornado.template import Template; Template('{{ a }}').generate(a=1) == b'1'",
    "urllib3": "import urllib3; urllib3.util.parse_url('http://a:1/b').port == 1",
    "xarray": "import xarray; xarray.DataArray([[1, 2], [3, 4]], dims=('a', 'b')).sum('a').values[1] == 6",
    "xlrd": "import xlrd; xlrd.xldate_as_datetime(45000, 0).year == 2023",
    "xlsxwriter": "import xlsxwriter, os; xlsxwriter.Workbook('a').close(); os.path.getsize('a') > 0",
}
"""For each working package, a snippet that uses it and evaluates to true."""


def listed():
    """Return each package in the table, with its documented status."""
    text = (ROOT / "docs" / "reference/packages.md").read_text()
    table = re.search(r"\| packages \| extra \|\n\| --- \| --- \|\n((?:\|.*\n)+)", text)[1]
    rows = [row.strip("| ").split(" | ") for row in table.splitlines()]
    return [(package, says) for packages, says in rows for package in packages.split(", ")]


def test_table_lists_every_package():
    assert len(listed()) == len(dict(listed())) == 45
    assert {package for package, says in listed() if not says.startswith("not supported")} == WORK.keys()


@pytest.mark.upstream
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(("package", "says"), listed())
async def test_package_behaves_as_documented(node, package, says):
    installed = {
        path.stem
        for place in data_package.installed_folders(data_package.INDEX_FOLDER)
        for path in place.iterdir()
    }
    for extra in set(re.findall(r"^\[?`(\w+)`(?!;)", says)) - installed:
        pytest.skip(f"the extra {extra} is not installed: python3 make.py data {extra}")
    limits = Limits(memory="1GiB", deadline="1h")
    if package == "soundfile" and "crypto" in installed:  # with cffi it installs, but lacks its C library
        result = await node.run("import soundfile", packages=[package], limits=limits)
        assert "sndfile library not found" in result.stderr
        return
    if package not in WORK:
        requirement = "gensim>=1" if package == "gensim" else package
        with pytest.raises(LocalError):
            await node.run("1", packages=[requirement], limits=limits)
        return
    result = await node.run(WORK[package], packages=[package], limits=limits)
    assert result.value is True or result.value_repr == "np.True_", result.stderr or result.reason


def test_exactly_the_packages_that_do_not_work_have_an_alternative():
    assert dict(listed()).keys() - ALTERNATIVES.keys() == WORK.keys()
    assert not ALTERNATIVES.keys() & EXTRAS.keys()
