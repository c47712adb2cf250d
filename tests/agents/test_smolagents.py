"""A smolagents agent with a scripted model, whose code runs in a sandbox."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

pytestmark = [
    *PYTHON_GUESTS,
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),
    OTHER_MODE_NIGHTLY,
]
smolagents = pytest.importorskip(
    "smolagents", reason="needs smolagents, which `make.py integration` installs"
)
tool = smolagents.tool


class Scripted(smolagents.Model):
    """A model that returns scripted steps in order."""

    def __init__(self, *steps):
        super().__init__()
        self.steps = list(steps)
        self.seen = []

    def generate(self, messages, **_options):
        self.seen.append(str(messages))
        content = f"Thought: next.\n<code>\n{self.steps.pop(0)}\n</code>"
        return smolagents.ChatMessage(role=smolagents.MessageRole.ASSISTANT, content=content)


@tool
def price(item: str) -> float:
    """The price of an item.

    Args:
        item: its name.
    """
    return {"tea": 2.5}[item]


def test_agent_code_calls_its_tools_and_sees_output_and_errors():
    from wetware.agents.smolagents import SandboxExecutor

    model = Scripted(
        "total = price(item='tea') * count\nprint('total', total)",
        "import os\nos.listdir('/home')",
        "final_answer({'total': total, 'files': sorted(os.listdir())})\nprint('never')",
    )
    executor = SandboxExecutor(files={"a.txt": "1"})
    agent = smolagents.CodeAgent([price], model, executor=executor, verbosity_level=0)
    try:
        answer = agent.run("How much?", additional_args={"count": 4})
        assert answer == {"total": 10.0, "files": ["a.txt", "bin", "dev", "tmp"]}
        assert "total 10.0" in model.seen[1]
        assert "FileNotFoundError" in model.seen[2]
    finally:
        agent.cleanup()
