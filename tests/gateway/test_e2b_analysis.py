"""A data analyst's first tasks in `code-interpreter-v1`, with the installed extras and without an index."""

import asyncio
from pathlib import Path

import pytest
from gateways import client_environment, gateway_process, run_client
from test_e2b_clients import ENVIRONMENTS

from wetware.wasm.python import data_package

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif("matplotlib" not in data_package.wheels(), reason="needs `make.py data plots`"),
]

CLIENT = r"""
import shutil
from pathlib import Path
from unittest import TestCase
import parquet_cases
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

parquet_cases.write(Path("in"))
for file in Path(parquet_cases.__file__), Path(shutil.make_archive("in", "zip", "in")):
    box.files.write(file.name, file.read_bytes())
run("import parquet_cases, pathlib, shutil; shutil.unpack_archive('in.zip', 'p')")
run("parquet_cases.convert(pathlib.Path('p')); shutil.make_archive('out', 'zip', 'p')")
Path("out.zip").write_bytes(box.files.read("out.zip", format="bytes"))
shutil.unpack_archive("out.zip", "out")
parquet_cases.check(Path("out"))
print("done")
"""


async def test_spreadsheets_charts_documents_and_parquet(tmp_path, fleet):
    python = await asyncio.to_thread(
        client_environment, "analyst", *ENVIRONMENTS["e2b"], "pyarrow==27.0.0", "pandas==3.1.2"
    )
    # All these imports need the command's default memory. A node without a policy allows only 256 MiB.
    with gateway_process({**fleet.env, "PIP_NO_INDEX": "1"}) as gateway:
        variables = {**gateway.environment, "PYTHONPATH": str(Path(__file__).parent)}
        assert await run_client(variables, python, "-c", CLIENT, cwd=tmp_path) == "done\n"
