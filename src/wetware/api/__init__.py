"""`Sandbox`, `AsyncSandbox` and `BlockingClient`: wetware without a node or an event loop of one's own."""
