"""LangChain agents with a scripted model and a tool that runs Python in a sandbox."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.filterwarnings("ignore"), OTHER_MODE_NIGHTLY]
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
    assert (await tool.coroutine("6 * 7") if asynchronous else tool.func("6 * 7")) == "42"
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


@pytest.mark.parametrize("asynchronous", [False, True])
async def test_config_reaches_a_tool_and_its_tool_exception_reaches_the_model(asynchronous):
    from langchain_core.runnables import RunnableConfig
    from langchain_core.tools import ToolException, tool

    from wetware.agents.langchain import python_tool

    @tool
    def orders(config: RunnableConfig) -> str:
        """List the orders."""
        raise ToolException(f"{config['configurable']['user']} has no orders")

    python = python_tool(functions={"orders": orders})
    assert list(python.args) == ["source"]
    for user in ("ada", "bob"):
        call = {"source": "orders()"}, {"configurable": {"user": user}}
        assert f"{user} has no orders" in (
            await python.ainvoke(*call) if asynchronous else python.invoke(*call)
        )


def test_parallel_calls_run_in_the_order_of_the_message_even_if_the_first_starts_last():
    import time

    from langchain.agents import create_agent
    from langchain.agents.middleware import wrap_tool_call

    from wetware.agents.langchain import python_tool

    @wrap_tool_call
    def reverse(request, handler):
        time.sleep(0.2 * (2 - int(request.tool_call["id"])))
        return handler(request)

    model = scripted("x = [0]", "x.append(1)", "x")
    first, *others, last = model.messages
    first.tool_calls += [each.tool_calls[0] for each in others]
    model.messages = iter([first, last])
    result = create_agent(model, [python_tool()], middleware=[reverse]).invoke({"messages": [("user", "Go")]})
    assert [each.content for each in result["messages"] if each.type == "tool"] == ["", "", "[0, 1]"]


async def test_error_that_langchain_returns_as_text_is_not_taken_for_a_result():
    from langchain_core.tools import StructuredTool, ToolException
    from tool_calls import call_tool, tools_with

    def pay(amount: int) -> None:
        """Pay."""
        if amount > 10:
            raise ToolException("payment declined")

    tools = tools_with(
        StructuredTool.from_function(pay, handle_tool_error=True, handle_validation_error=True)
    )
    assert [await call_tool(tools, each) for each in (1, 11)] == [None, "payment declined"]
    assert "validation error" in await call_tool(tools, "x")
