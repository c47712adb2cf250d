"""The Model Context Protocol server that `ww mcp` runs. `server.py` requires the `mcp` extra."""
