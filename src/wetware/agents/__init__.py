"""Adapters that give agent frameworks sandboxed Python. Each module requires its framework.

`async_session.py` is an agent's session, and `session.py` its blocking form. The adapters `langchain.py`,
`deepagents.py`, `smolagents.py` and `inspect_ai.py` are translations of that session, and so is the package
`mcp/`.

`options.py` has a session's options, and their description for a model. `answers.py` decides what the model
is told about a result, and `call_order.py` restores the order of parallel calls.

`tools.py` lets a snippet call the host's tools, through the functions that `_tool_stubs.py` defines in the
guest. `framework_tools.py` makes a host function of a framework's tool, and `tool_signatures.py` describes
it to the model. The default limits are in `sandbox/agent_limits.py`.
"""
