"""LangChain agents with a scripted model and a tool that runs Python in a sandbox."""

import pytest
from guests_fixtures import PYTHON_GUESTS

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.filterwarnings("ignore")]
pytest.importorskip("langchain", reason="needs langchain, which `make.py integration` installs")


def scripted(*sources):
    """Return a model that calls the tool with these sources, and then reports the results."""
    from langchain_core.language_models.fake_chat_models import GenericFakeChatModel
    from langchain_core.messages import AIMessage

    class Scripted(GenericFakeChatModel):
        def bind_tools(self, tools, **_options):
            return self

    calls = [
        AIMessage("", tool_calls=[{"name": "run_python", "args": {"source": source}, "id": str(number)}])
        for number, source in enumerate(sources)
    ]
    return Scripted(messages=iter([*calls, AIMessage("done")]))


@pytest.mark.parametrize("asynchronous", [False, True])
async def test_agent_runs_python_through_the_tool_and_sees_output_and_errors(asynchronous):
    from langchain.agents import create_agent

    from wetware.agents.langchain import python_tool

    tool = python_tool(functions={"price": lambda item: {"tea": 2.5}[item]})
    assert tool.description.endswith("It may call price.")
    agent = create_agent(scripted("x = price('tea')", "print('x is', x)\nx * 2", "1 / 0"), [tool])
    question = {"messages": [("user", "How much?")]}
    result = await agent.ainvoke(question) if asynchronous else agent.invoke(question)
    first, second, third = [each.content for each in result["messages"] if each.type == "tool"]
    assert (first, second) == ("", "x is 2.5\n5.0")
    assert third.endswith("ZeroDivisionError: division by zero")


def test_langchain_tool_is_callable_from_the_sandbox():
    from langchain_core.tools import tool

    from wetware.agents.langchain import python_tool

    @tool
    def subtract(left: int, right: int) -> int:
        """Subtract two numbers."""
        return left - right

    assert python_tool(functions={"subtract": subtract}).invoke({"source": "subtract(5, right=3)"}) == "2"
