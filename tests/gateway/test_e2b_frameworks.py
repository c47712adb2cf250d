"""Agent frameworks that use E2B's API. Two of them bring suites of their own, which run unchanged."""

import asyncio
import re

import pytest
from gateways import client_environment
from tiny_wheels import make_wheel

from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.python.data_package import resolve_to_installed_wheels

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(900),
    pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed"),
]

REQUIREMENTS = (
    *("e2b==2.68.0", "e2b-code-interpreter==2.11.15", "pytest==9.2.0", "anyio==4.17.0"),
    *("langchain-e2b==0.0.6", "langchain-tests==1.1.9", "deepagents==0.6.12", "langchain==1.7.1"),
    *("langchain-core==1.9.7", "pytest-asyncio==1.5.0"),
    *("pydantic-ai-harness==0.81.0", "pydantic-ai-slim==2.81.0", "smolagents==1.26.0"),
)

LANGCHAIN = """
import e2b, pytest
from langchain_e2b import E2BSandbox
from langchain_tests.integration_tests import sandboxes

class TestGateway(sandboxes.SandboxIntegrationTests):
    @pytest.fixture(scope="class")
    def sandbox(self):
        with e2b.Sandbox.create(timeout=3000, request_timeout=250) as box:
            yield E2BSandbox(sandbox=box)
"""

PYDANTIC_AI = """
import pytest
from pydantic_ai.workspaces import conformance
from pydantic_ai_harness.e2b_sandbox import E2BSandboxBackend

async def destroy(backend):
    await (await backend.get_sandbox()).kill()

class TestGateway(conformance.WorkspaceBackendSuite):
    @pytest.fixture(scope="class")
    def anyio_backend(self):
        return "asyncio"

    @pytest.fixture(scope="class")
    async def backend(self):
        yield (backend := E2BSandboxBackend())
        await destroy(backend)

    @pytest.fixture
    def fresh_backend(self):
        return E2BSandboxBackend

    @pytest.fixture
    def attach_backend(self):
        return lambda ref: E2BSandboxBackend(ref=ref)

    @pytest.fixture
    def destroy_environment(self):
        return destroy
"""

SMOLAGENTS = """
from smolagents import AgentError, ChatMessage, CodeAgent, Model

class Scripted(Model):
    steps = ["total = sum(numbers); print(total)", "total / 0", "final_answer({'twice': (total, total)})"]

    def generate(self, messages, **_):
        return ChatMessage(role="assistant", content=f"<code>{self.steps.pop(0)}</code>")

def run(template):
    options = {"template": template, "timeout": 3000, "request_timeout": 250}
    with CodeAgent([], Scripted(), executor_type="e2b", executor_kwargs=options, verbosity_level=-1) as agent:
        answer = agent.run("Add them.", additional_args={"numbers": [20, 1]})
        _, first, second, _ = agent.memory.steps
        print(first.observations.split()[2], "ZeroDivisionError" in str(second.error), answer)

run("with-numpy")
try:
    run("base")
except AgentError as error:
    # The order of its imports is that of a set.
    print(any(f"No module named '{name}'" in str(error) for name in ("numpy", "PIL")) or error)
"""


@pytest.fixture
async def python():
    return await asyncio.to_thread(client_environment, "frameworks", *REQUIREMENTS)


async def run_suite(gateway, python, folder, source, *options):
    """Run a module of tests, and return pytest's summary without the time."""
    (folder / "suite").mkdir()
    (folder / "suite" / "pytest.ini").touch()
    (folder / "suite" / "test_suite.py").write_text(source)
    command = python, "-m", "pytest", "-q", "-rs", "--disable-warnings", "--assert=plain", *options
    printed = await gateway.run_client(*command, cwd=folder / "suite", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    print(printed)
    return re.findall(r"\d+ (?:passed|skipped|xfailed)", printed.splitlines()[-1])


@pytest.mark.upstream
async def test_langchain_sandbox_suite(gateway, python, tmp_path):
    options = "-p", "pytest_asyncio.plugin", "--asyncio-mode=auto"
    assert await run_suite(gateway, python, tmp_path, LANGCHAIN, *options) == ["86 passed"]


@pytest.mark.upstream
async def test_pydantic_ai_workspace_suite(gateway, python, tmp_path):
    summary = await run_suite(gateway, python, tmp_path, PYDANTIC_AI, "-p", "anyio.pytest_plugin")
    assert summary == ["47 passed", "1 skipped"]  # that rule is for backends with `realpath`


async def test_smolagents_runs_an_agent_if_numpy_and_pillow_can_be_imported(
    gateway, python, tmp_path, monkeypatch
):
    """Its tool code imports both. Without the extras, empty modules stand in: no array or image is used."""
    packages = ["numpy", "pillow"]
    if not resolve_to_installed_wheels(packages):
        make_wheel(tmp_path, "numpy", files={"numpy.py": ""})
        make_wheel(tmp_path, "pillow", files={"PIL/__init__.py": "", "PIL/Image.py": "class Image: pass"})
        monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    await gateway.admin.set_template("with-numpy", {"accounts": "all", "packages": packages})
    printed = await gateway.run_client(python, "-c", SMOLAGENTS, HF_HUB_OFFLINE="1")
    assert printed == "21 True {'twice': (21, 21)}\nTrue\n"
