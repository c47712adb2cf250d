"""`ww help`, the examples in each help text, and suggestions for mistyped commands."""

import re
import shlex

import click
import pytest

from wetware import Limits
from wetware.base.units import format_size, parse_size
from wetware.cli.app import COMMANDS, HELP_SECTIONS, app
from wetware.cli.options import limit_options


def contexts(context):
    """Yield the context of a group, and of every command below it."""
    yield context
    if isinstance(context.command, click.Group):
        for name in context.command.list_commands(context):
            command = context.command.get_command(context, name)
            yield from contexts(click.Context(command, parent=context, info_name=name))


ALL = {context.command_path: context for context in contexts(click.Context(app, info_name="ww"))}


@pytest.mark.slow
@pytest.mark.parametrize("path", ALL)
def test_every_help_text_has_a_valid_example(path):
    example = re.search(r"\n  Example: (.+)\Z", " ".join(ALL[path].get_help().split("\n    ")))
    assert example, "no example"
    words = shlex.split(example[1].partition("$(")[2].rstrip(')"') or example[1])
    assert words[: len(path.split())] == path.split()
    named = [name for name in ALL if words[: len(name.split())] == name.split()][-1]
    options = {
        option
        for parameter in ALL[named].command.get_params(ALL[named])
        for option in (*parameter.opts, *parameter.secondary_opts)
    }
    assert {word for word in words if word.startswith("-")} <= options


def test_every_command_is_listed_under_one_topic():
    assert sorted(name for names in HELP_SECTIONS.values() for name in names) == sorted(
        COMMANDS.keys() - {"work"}
    )
    assert re.search(r"\nData:\n  kv +\w", ALL["ww"].get_help())


def test_help_states_the_actual_default_limits():
    context = click.Context(limit_options(click.command()(lambda: None)))
    text = " ".join(context.get_help().split())
    told = dict(re.findall(r"--(?:max-)?([\w-]+) [A-Z](?:(?! --).)*?by default ([\w ]+)\.", text))
    limits = Limits()
    for name in Limits.__dataclass_fields__:
        value = limits.file_bytes if name == "files" else getattr(limits, name)
        said = told[name.replace("_", "-")]
        assert (None if said == "no limit" else parse_size(said)) == value, (name, format_size(value or 0))


@pytest.mark.slow
def test_help_command_matches_the_help_option(ww):
    for words in ([], ["run"], ["cluster", "key", "rotate"]):
        assert ww("help", *words).stdout == ww(*words, "--help").stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("rn", "`ww run`"),
        ("lgos", "`ww logs`"),
        ("cluster pulish", "`ww cluster publish`"),
        ("publish", "`ww cluster publish`"),
        ("list", "`ww ls`"),
        ("dir/prog.wasm", "`ww run dir/prog.wasm`"),
        ("help clustr", "`ww cluster`"),
        ("run --memry 1 x.wasm", "`--memory`"),
    ],
)
def test_mistyped_command_gets_a_suggestion(ww, typed, meant):
    done = ww(*typed.split())
    assert done.returncode == 2
    assert f"hint: did you mean {meant}" in done.stderr.decode()


def test_unknown_command_without_a_close_match_gets_no_suggestion(ww):
    done = ww("qqq")
    assert done.stderr.decode().splitlines()[1] == "ww: hint: ww --help lists the commands"


@pytest.mark.slow
def test_shell_completion_offers_command_names_after_ww_help(ww):
    def completed(words):
        variables = {
            "_WW_COMPLETE": "bash_complete",
            "COMP_WORDS": words,
            "COMP_CWORD": str(words.count(" ")),
        }
        return ww(env=variables).stdout.decode()

    assert completed("ww help insp") == "plain,inspect\n"
    assert completed("ww help cluster pub") == "plain,publish\n"
