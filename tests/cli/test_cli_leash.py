"""`--leash FILE`: restricting a program's network access with a rules file."""

import click
import pytest
from web_server import WebServer

from wetware import Http
from wetware.admin.command_error import CommandError
from wetware.cli.leash_file import apply_leash_file
from wetware.errors import LocalError, WetwareError


@pytest.fixture
def rules(tmp_path):
    def write(text):
        path = tmp_path / "rules.toml"
        path.write_text(text)
        return path

    return write


async def test_rules_are_enforced_and_calls_are_logged(rules, tmp_path):
    async with WebServer({"/": "hello"}) as web:
        made = Http(f"site.test={web.at}")
        held, tcp, _ = apply_leash_file(
            made, None, rules('[http]\nmax_calls = { GET = 1 }\nuntil = "1h"\nrecord = "calls.log"')
        )
        assert tcp is None
        assert (await held.client.get(url="http://site.test/")).response.status == 200
        with pytest.raises(WetwareError, match="used up"):
            await held.client.get(url="http://site.test/")
        made.released()
    first, second = (tmp_path / "calls.log").read_text().splitlines()
    assert "Z get(url='http://site.test/') -> 200 " in first
    assert second.endswith("refused: all 1 calls of GET that were granted are used up")


def test_capabilities_are_unchanged_without_a_leash_file():
    made = Http("example.org")
    assert apply_leash_file(made, None, None) == (made, None, {})


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[http]\nmust = 1", "unknown rule 'must'; valid rules: only, max_calls"),
        ("[http]\nmax_calls = -1", "0 or more"),
        ("[http]\nmax_calls = { fetch = 1 }", "no method 'fetch'"),
        ("[http]\nonly = 'get'", "`only` must be a list of names"),
        ("[http]\ndry_run = 'false'", "without quotes"),
        ("[http]\nrecord = 1", "must be a file name"),
        ("[http]\nuntil = 'soon'", "until"),
        ("[http]\nuntil = []", "until"),
        ("http = 1", "must be a table"),
        ("[tcp]\nmax_calls = 1", r"granted: \[http\]"),
        ("[http", "invalid TOML"),
    ],
)
def test_leash_file_with_invalid_rules_is_rejected(rules, text, problem):
    with pytest.raises((click.UsageError, LocalError), match=problem):
        apply_leash_file(Http("example.org"), None, rules(text))


def test_missing_rules_file_or_log_folder_is_reported(rules, tmp_path):
    with pytest.raises(CommandError, match="cannot read the rules"):
        apply_leash_file(None, None, tmp_path / "nothing.toml")
    with pytest.raises(CommandError, match="cannot write the audit log"):
        apply_leash_file(Http("example.org"), None, rules('[http]\nrecord = "no/such/folder.log"'))


@pytest.mark.parametrize(
    ("text", "calls"),
    [
        ("[http]\nmax_calls = { POST = 5 }\nask = true", "DELETE, GET, HEAD, OPTIONS, PATCH, PUT"),
        ("[http]\nonly = ['GET', 'POST']\nmax_calls = { POST = 5 }", "GET"),
        ("[http]\nonly = ['POST']", "POST"),
        ("[http]\nmax_calls = 5", "nothing"),
        ("[http]\nask = true", "nothing"),
        ("", "all calls"),
    ],
)
def test_unrestricted_requests_are_stated_at_the_start(rules, capsys, text, calls):
    apply_leash_file(Http("example.org"), None, rules(text))
    out, err = capsys.readouterr()
    assert (out, err) == ("", f"ww: [http] allows without a limit or approval: {calls}\n")


def test_approvers_are_stated_at_the_start(rules, capsys):
    apply_leash_file(Http("example.org"), None, rules("[http]\nonly = ['GET']\nask = 'ada'"))
    assert "[http] asks these accounts for approval: 'ada'" in capsys.readouterr().err


def test_unrestricted_methods_of_an_object_are_stated_at_the_start(rules, capsys, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)  # restores the path afterwards
    (tmp_path / "tools.py").write_text("class Mail:\n def email(self): pass\n def delete(self): pass")
    apply_leash_file(None, None, rules("[mail]\nobject = 'tools.py:Mail'\nask = ['email']"))
    assert capsys.readouterr().err == "ww: [mail] allows without a limit or approval: delete\n"
