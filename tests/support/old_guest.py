"""Makes a current interpreter treat requests as one of an early release does."""

AS_IF_OLD = """
import os, sys
snippets = sys.modules["wetware.guest.snippets"]
snippets.read_request = lambda read=snippets.read_request: {
    name: field for name, field in read().items()
    if name not in ("version", "action", "survive_exit", "step_environment", "old_switches")
}
snippets._runners[0]._set_variables = lambda *_: None
del snippets.SnippetRunner._set_variables
"""
"""It takes effect when the interpreter is next resumed."""
