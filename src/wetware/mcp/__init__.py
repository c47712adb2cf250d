"""The Model Context Protocol tools of `ww mcp` and `ww gateway`. The modules require the `mcp` extra.

`tools.py` defines `run_python` and `run_shell`, and `responses.py` turns a step into a tool's result.
`server.py` serves them for `ww mcp`, and `gateway/mcp_transport.py` over HTTP.
"""
