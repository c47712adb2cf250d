"""A data analyst's first tasks in `code-interpreter-v1`, with the installed extras and without an index."""

import asyncio

import pytest
from gateways import client_environment, running_gateway
from test_e2b_clients import ENVIRONMENTS

from wetware.wasm.python import data_package

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif("matplotlib" not in data_package.wheels(), reason="needs `make.py data plots`"),
]

CLIENT = r"""
import datetime, io
from unittest import TestCase
import pyarrow, pyarrow.parquet as parquet
from e2b_code_interpreter import Sandbox

same = TestCase().assertEqual
box = Sandbox.create(timeout=3000, request_timeout=250)

def run(source):
    done = box.run_code(source)
    assert done.error is None, done.error.traceback
    return "".join(done.logs.stdout).strip()

run("import io, pandas as pd; sold = pd.DataFrame({'item': ['tea', 'é'], 'n': [3, 2**40]})")
box.pause()
box = Sandbox.connect(box.sandbox_id, timeout=3000)
for source, printed in {
    "sold.to_excel('a.xlsx', index=False); print(pd.read_excel('a.xlsx').equals(sold))": "True",
    "print(sold.to_markdown().count('|'))": "16",
    "print('yellow' in sold.style.highlight_max(subset='n').to_html())": "True",
    "for it in 'lxml', 'bs4': print(pd.read_html(io.StringIO(sold.to_html()), flavor=it)[0].n[0])": "3\n3",
    "import plotly.express as px; print('tea' in px.bar(sold, x='item', y='n').to_html())": "True",
    "from bokeh import embed, plotting; (p := plotting.figure()).line([1], [2]); "
    "print(len(embed.file_html(p, 'inline')) > 10**6)": "True",
    "import sympy; print(sympy.solve('x**2 - 4'))": "[-2, 2]",
    "import docx; (d := docx.Document()).add_paragraph('a'); d.save('a.docx'); "
    "print(docx.Document('a.docx').paragraphs[0].text)": "a",
    "import imageio.v3 as i, numpy; i.imwrite('a.png', numpy.ones((2, 3), 'u1')); "
    "print(i.imread('a.png').sum())": "6",
    "import textblob; print(textblob.TextBlob('great').polarity)": "0.8",
    "print(int(sold.to_xarray().n.min()))": "3",
    "import pytz; print(pd.Timestamp(0, tz=pytz.timezone('Asia/Tokyo')).hour)": "9",
    "import aiohttp, joblib, pytest, requests, tornado.web, xlrd": "",
}.items():
    same(run(source), printed, source)

rows = range(5000)
table = pyarrow.table({
    "large": [n * 2**33 - 7 for n in rows],
    "real": [None if n % 7 == 0 else n / 3 for n in rows],
    "text": [None if n % 5 == 0 else f"é{n % 300}" for n in rows],
    "flag": [n % 3 == 0 for n in rows],
    "time": [datetime.datetime(2040, 1, 1) + datetime.timedelta(seconds=n) for n in rows],
})
for codec in "snappy", "zstd", "gzip", None:
    for version in "1.0", "2.0":
        file = io.BytesIO()
        parquet.write_table(table, file, compression=codec, row_group_size=2000, data_page_version=version)
        box.files.write("in.parquet", file.getvalue())
        run(f"pd.read_parquet('in.parquet').to_parquet('out.parquet', compression={codec!r})")
        back = parquet.ParquetFile(io.BytesIO(box.files.read("out.parquet", format="bytes"))).read()
        assert back.to_pydict() == table.to_pydict(), (codec, version)
print("done")
"""


async def test_spreadsheets_charts_documents_and_parquet(tmp_path, monkeypatch):
    python = await asyncio.to_thread(client_environment, "analyst", *ENVIRONMENTS["e2b"], "pyarrow==27.0.0")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    async with running_gateway(tmp_path) as gateway:
        await gateway.admin.remove_template("default")
        assert await gateway.run_client(python, "-c", CLIENT) == "done\n"
