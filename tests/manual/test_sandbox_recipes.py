"""The recipes of the quickstart, and of the guides on sandboxes."""

import asyncio
import json
import ssl
from importlib.util import find_spec

import pytest
import real_servers
from authority import Authority
from git_server import GitBackend, on_host
from guests_fixtures import PYTHON_GUESTS
from manual_pages import ROOT, blocks_at
from web_server import WebServer

from wetware.wasm.python import data_package
from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

needs_shell = pytest.mark.skipif(not shell_commands(), reason="needs `make.py data shell`")

# The frameworks' own deprecations are not the recipe's fault.
IGNORE_WARNINGS = "import warnings; warnings.simplefilter('ignore')\n"


def needs_wheel(name, extras):
    return pytest.mark.skipif(name not in data_package.wheels(), reason=f"needs `make.py {extras}`")


def needs_modules(*names):
    return pytest.mark.skipif(not all(map(find_spec, names)), reason="needs the extra dev-agents")


def commands_at(link):
    return "".join(block.commands for block in blocks_at(link) if block.language == "console")


def with_stand_in(option, granted, replacement):
    """Return the start of a program whose sandboxes reach a local server instead of the granted one.

    A name in /etc/hosts would not do: a grant refuses private addresses that it does not list.
    """
    return f"""
import ssl, wetware
def redirected(*, original=wetware.Sandbox, **options):
    assert options[{option!r}] == {granted!r}
    return original(**options | {{{option!r}: {replacement}}})
wetware.Sandbox = redirected
"""


@pytest.mark.recipe("tutorials/quickstart.md")
def test_quickstart_runs_in_one_session(reader, blocks):
    assert "FileNotFoundError" in reader.python("\n".join(block.code for block in blocks))


@pytest.mark.recipe("guides/kept-sandboxes.md")
def test_sandboxes_in_a_cluster_call_their_program_and_are_opened_again_by_name(reader, blocks):
    (template,) = [block for block in blocks_at("guides/kept-sandboxes.md") if block.language == "toml"]
    reader.write("analysis.toml", template.code)
    reader.allow_index()
    reader.sh(commands_at("guides/kept-sandboxes.md#keep-a-sandbox-in-a-cluster"))
    assert reader.python(blocks[0].code) == "2.5\n"
    reader.sh(commands_at("guides/kept-sandboxes.md#create-a-kept-sandbox"))
    assert reader.python(blocks[1].code) == "2\n"

    reader.write("project/report.py", "open('report.pdf', 'w').write(input().upper())")
    reader.write("orders.csv", "tea\n")
    reader.sh(commands_at("guides/kept-sandboxes.md#use-it-from-the-command-line"))
    assert (reader.folder / "report.pdf").read_text() == "TEA"


@pytest.mark.recipe(
    "guides/packages.md#use-packages-in-a-sandbox", "guides/packages.md#let-the-code-install-packages"
)
def test_listed_and_installed_packages_can_be_imported(reader, blocks):
    reader.allow_index()
    reader.python("\n".join(block.code for block in blocks))  # they have their own assertions


@pytest.mark.nightly
@needs_wheel("pandas", "data")
@pytest.mark.recipe("guides/packages.md#use-pandas-and-scikit-learn")
def test_pandas_displays_a_table_and_a_chart(reader, blocks):
    reader.allow_index()
    assert "<td>8</td>" in reader.python(blocks[0].code + "assert 'plotly' in str(chart)")


@pytest.mark.nightly
@needs_wheel("scikit-learn", "data science")
@pytest.mark.recipe("guides/packages.md#fit-a-model")
def test_scikit_learn_fits_a_model(reader, blocks):
    assert float(reader.python(blocks[0].code)) > 0.9


COPY_FONT = """
from pathlib import Path
from wetware import Sandbox

source = '''
import importlib.resources, shutil
shutil.copyfile(importlib.resources.files("noto_cjk_sans_jp_regular") / "NotoSansCJKjp-Regular.otf", "font")
'''
with Sandbox(packages=["matplotlib", "noto-cjk-sans-jp-regular==0.0.1"]) as box:
    result = box.run(source)
    assert result.ok, result.stderr
    Path("NotoSansJP-Regular.otf").write_bytes(box.files.read("font"))
"""
CHECK_FONTS = """
for result in with_package, with_file:
    assert (len(result.display), result.stderr) == (1, ""), result.stderr  # a missing character warns
"""


@pytest.mark.nightly
@needs_wheel("matplotlib", "data plots")
@pytest.mark.recipe("guides/plots.md")
def test_plot_is_returned_and_uses_an_added_font(reader, blocks):
    assert reader.python(blocks[0].code + "print(png[1:4], pdf[:4])") == "b'PNG' b'%PDF'\n"
    reader.allow_index()
    reader.python(COPY_FONT + blocks[1].code + CHECK_FONTS)


@needs_shell
@pytest.mark.recipe("guides/shell.md")
def test_commands_run_in_the_foreground_in_the_background_and_from_the_command_line(reader, blocks):
    assert reader.python(blocks[0].code + blocks[1].code) == "0 OLLEH\n\nb'HELLO\\n'\n0\n"
    reader.write("logs/a.log", "ERROR disk\nfine\nERROR disk\n")
    assert reader.sh(commands_at("guides/shell.md#from-the-command-line")).split() == ["2", "ERROR", "disk"]


PROJECT = """
[build-system]
requires = ["flit_core"]
build-backend = "flit_core.buildapi"

[project]
name = "itsdangerous"
version = "1"
description = "A stand-in."
"""


@pytest.mark.nightly
@needs_shell
@pytest.mark.recipe("guides/projects.md")
async def test_repository_is_cloned_installed_tested_and_returned_as_a_patch(reader, blocks):
    project = "github/pallets/itsdangerous"
    reader.write(f"{project}/pyproject.toml", PROJECT)
    reader.write(f"{project}/README.md", "A stand-in.\n")
    reader.write(f"{project}/src/itsdangerous/__init__.py", "")
    reader.write(f"{project}/tests/test_it.py", "def test_imports(): import freezegun, itsdangerous")
    on_host("git init -q; git add .; git commit -qm Start", reader.folder / project)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(Authority(reader.folder).issue("github.com"))
    reader.allow_index()
    with reader.host.entered():
        async with WebServer(GitBackend(reader.folder / "github"), tls) as server:
            grant = f"wetware.Http('github.com={server.at}', tls=ssl.create_default_context(cafile='ca.pem'))"
            program = with_stand_in("http", ["github.com"], grant) + blocks[0].code
            output = await asyncio.to_thread(reader.python, program)
    assert "1 passed" in output
    assert "\n+Tested in a sandbox.\n" in output


@pytest.mark.recipe("guides/databases.md")
async def test_sandbox_and_job_query_postgresql(reader, blocks):
    report, sandbox, job = blocks
    reader.write("report.py", report.code)
    reader.env["DB_PASSWORD"] = real_servers.PASSWORD
    reader.allow_index()
    granted = "db.example.org:5432"
    with reader.host.entered():
        async with real_servers.postgresql(Authority(reader.folder).issue("db.example.org")) as ports:
            local = f"{granted}=127.0.0.1:{ports['pg']}"
            assert reader.python(with_stand_in("tcp", granted, repr(local)) + sandbox.code) == "ADA\n"
            reader.sh(commands_at("guides/databases.md#run-it-as-a-job").replace(granted, local))
            assert reader.python(job.code) == "ADA\n"


DJANGO = """
from pathlib import Path
from types import SimpleNamespace
from django.db import connection
from django_shop import Order

with connection.schema_editor() as editor:
    editor.create_model(Order)

BLOCK

script = Path("script.py").read_bytes()
for body in script + b"1 / 0", script:
    response = run_script(SimpleNamespace(body=body, user=SimpleNamespace(username="ada")))
    print(response.status_code, Order.objects.count())
print(response.content.decode())
"""
FASTAPI = """
import httpx
from fastapi_shop import Order, engine, lifespan
from sqlalchemy import select

def logged_in():
    return "ada"

BLOCK

async def main():
    async with lifespan(app), httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
        for ending in "1 / 0", "":
            response = await client.post("http://shop/script", content=f"await orders.add('tea', 2);{ending}")
            async with AsyncSession(engine) as session:
                print(response.json()["ok"], list(await session.scalars(select(Order.customer))))

asyncio.run(main())
"""


def add_web_examples(reader):
    """Let programs import the models of the applications in examples/web."""
    reader.env["PYTHONPATH"] += f":{ROOT / 'examples' / 'web'}"


@needs_modules("django")
@pytest.mark.recipe("guides/embedding.md#embed-wetware-in-a-web-application", "guides/embedding.md#django")
def test_django_view_commits_the_orders_of_a_script_only_if_it_succeeds(reader, blocks):
    add_web_examples(reader)
    reader.write("script.py", blocks[0].code)
    failed, succeeded, response = reader.python(blocks[1].inside(DJANGO)).splitlines()
    assert (failed, succeeded) == ("422 0", "200 1")
    assert json.loads(response) == {"output": "[{'product': 'tea', 'count': 2}]\n"}


@needs_modules("fastapi", "httpx", "sqlalchemy", "aiosqlite")
@pytest.mark.recipe("guides/embedding.md#fastapi")
def test_fastapi_route_commits_the_orders_of_a_script_only_if_it_succeeds(reader, blocks):
    add_web_examples(reader)
    assert reader.python(blocks[0].inside(FASTAPI)) == "False []\nTrue ['ada']\n"


SHELL_TOOL = """
from wetware import Sandbox
from wetware.agents.answers import format_result

with Sandbox() as box:
    BLOCK
    run_shell("echo tea > a")
    print(run_shell("cat a; exit 3"))
"""


@needs_shell
@pytest.mark.recipe("guides/agents.md#give-an-agent-a-shell")
def test_shell_tool_keeps_its_files_and_describes_a_failure(reader, blocks):
    assert reader.python(blocks[0].inside(SHELL_TOOL)) == "tea\nexited with code 3\n"


SEARCH = '''
def search(query: str) -> str:
    """Find a text.

    Args:
        query: What to find.
    """
    return "Gilgamesh"

SOURCE = "import jinja2; text = jinja2.Template('{{ x | upper }}').render(x=search('oldest'))"
'''
SMOLAGENTS = """
import smolagents

search = smolagents.tool(search)

class Scripted(smolagents.Model):
    def generate(self, messages, **_options):
        assert "jinja2" in str(messages[0])
        return smolagents.ChatMessage("assistant", f"<code>{SOURCE}; final_answer(text)</code>")

model = Scripted()
"""
CHAT_MODEL = """
from langchain_core.language_models import GenericFakeChatModel
from langchain_core.messages import AIMessage

class Scripted(GenericFakeChatModel):
    def bind_tools(self, _tools, **_options):
        return self

def model_calling(tool, **arguments):
    call = AIMessage("", tool_calls=[{"name": tool, "args": arguments, "id": "1"}])
    return Scripted(messages=iter([call, AIMessage("done")]))
"""
PRINT_PACKAGE = "command = '''python -c \"import jinja2; print(jinja2.__name__.upper())\"'''\n"
INSPECT = """
import inspect_ai
from inspect_ai.dataset import Sample
from inspect_ai.tool import bash

@inspect_ai.solver.solver
def use_bash():
    async def solve(state, _generate):
        print(await bash()(command))
        return state
    return solve

dataset, solver = [Sample("question")], use_bash()
BLOCK
inspect_ai.eval(task, model=None, display="none", ctl_server=False)
"""


@needs_modules("smolagents")
@pytest.mark.recipe("guides/agents.md#smolagents")
def test_smolagents_code_uses_a_package_and_a_tool(reader, blocks):
    reader.allow_index()
    assert reader.python(IGNORE_WARNINGS + SEARCH + SMOLAGENTS + blocks[0].code).endswith("\nGILGAMESH\n")


@needs_modules("langchain")
@pytest.mark.recipe("guides/agents.md#langchain-and-langgraph")
def test_langchain_tool_uses_a_package_and_a_function(reader, blocks):
    reader.allow_index()
    model = "model = model_calling('run_python', source=f'{SOURCE}; print(text)')\n"
    assert "GILGAMESH" in reader.python(IGNORE_WARNINGS + SEARCH + CHAT_MODEL + model + blocks[0].code)


@needs_shell
@needs_modules("deepagents")
@pytest.mark.recipe("guides/agents.md#deepagents")
def test_deepagents_command_runs_in_the_sandbox(reader, blocks):
    reader.allow_index()
    model = "model = model_calling('execute', command=command)\n"
    assert "JINJA2" in reader.python(IGNORE_WARNINGS + CHAT_MODEL + PRINT_PACKAGE + model + blocks[0].code)


@needs_shell
@needs_modules("inspect_ai")
@pytest.mark.recipe("guides/agents.md#inspect")
def test_inspect_sample_runs_a_command_in_its_sandbox(reader, blocks):
    reader.allow_index()
    reader.env |= dict.fromkeys(("XDG_DATA_HOME", "XDG_CACHE_HOME"), str(reader.folder))
    assert "JINJA2" in reader.python(IGNORE_WARNINGS + PRINT_PACKAGE + blocks[0].inside(INSPECT))
