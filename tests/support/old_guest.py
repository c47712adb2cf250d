"""Makes a current interpreter treat requests as one of an early release does."""

AS_IF_OLD = """
import os, sys
snippets = sys.modules["wetware.guest.snippets"]
def _read_as_if_old(read=snippets.read_request, switches=snippets.snippet_request.OLD_SWITCHES):
    later = "version", "action", "survive_exit", "step_environment", "old_switches"
    request = {name: field for name, field in read().items() if name not in later}
    values = request.get("values", {})
    return request | {field: True for field, name in switches.items() if values.pop(name, None)}
snippets.read_request = _read_as_if_old
snippets._runners[0]._set_variables = lambda *_: None
del snippets.SnippetRunner._set_variables
"""
"""It takes effect when the interpreter is next resumed."""
