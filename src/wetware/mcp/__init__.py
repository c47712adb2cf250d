"""The Model Context Protocol tools of `ww mcp` and `ww gateway`. The modules require the `mcp` extra."""
