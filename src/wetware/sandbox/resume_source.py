"""The code that gives a resumed interpreter, of any format, its new arguments and variables."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.sandbox.background_work import split_report

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from wetware.sandbox.result import Result

__all__ = ["argv_source", "split_variables_notice", "variables_source"]

_MARK: Final = b"\0variables:"
_NOTICE: Final = (
    "These variables differ from `env`, and keep their values because a snippet may have set them; "
    "if not, set them in `os.environ`"
)
# Saved interpreters have `sys._given_secrets`, although it now holds all variables.
_SET_VARIABLES: Final = """
import contextlib, os, time
before = vars(sys).setdefault("_given_secrets", {})
changed = dict(given.items() - before.items())
unknown = changed.keys() - before - set(secrets)
kept = {name for name in unknown if os.environ.get(name, given[name]) != given[name]}
os.environ.update({name: changed[name] for name in changed.keys() - kept})
before.update(changed)
if "TZ" in changed.keys() - kept and hasattr(time, "tzset"):
    time.tzset()
if kept:
    with contextlib.suppress(Exception):  # a snippet may have closed the stream
        print(mark + ", ".join(sorted(kept)), end=chr(0), file=sys.__stdout__, flush=True)
"""
_IF_OLD: Final = """
import sys
if not hasattr(getattr(sys.modules.get("wetware.guest.snippets"), "SnippetRunner", None), "_set_variables"):
    exec(source)
"""


def argv_source(name: str | None, *args: str) -> str:
    """Return code that sets `sys.argv`."""
    parts = {":1": [name] if name else [], "1:": args}
    return "".join(
        f"__import__('sys').argv[{part}] = {[*map(str, words)]!a}\n" for part, words in parts.items() if words
    )


def variables_source(given: Mapping[str, str], secrets: Collection[str]) -> str:
    """Return code that does the work of `SnippetRunner._set_variables` in formats up to 9, which lack it.

    Such an interpreter has no record of its first variables. So the first time, a value that a snippet has
    set cannot be told from an outdated one. Replacing it could lose the snippet's work, so it stays, and is
    reported for `split_variables_notice`. Only the variables named in `secrets` are replaced even then.
    """
    variables = {str(name): str(value) for name, value in given.items()}
    names = {"source": _SET_VARIABLES, "given": variables, "secrets": [*secrets], "mark": _MARK.decode()}
    return f"__import__('builtins').exec({_IF_OLD!r}, {names!a})\n"


def split_variables_notice(result: Result) -> tuple[Result, str]:
    """Take the output of `variables_source` from a result, as a sentence for the client, or ""."""
    result, names = split_report(result, _MARK)
    return result, f"{_NOTICE}: {names}." if names else ""
