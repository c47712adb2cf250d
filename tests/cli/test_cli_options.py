"""Parsing of directory grants, volumes and environment variables on the command line."""

from pathlib import Path

import pytest

from wetware.cli.options import (
    Grant,
    VolumeGrant,
    environment,
    parse_directory_grant,
    parse_volume,
    read_environment_file,
    warn_of_hidden_mounts,
)
from wetware.cli.work.job_items import read_items


@pytest.fixture
def here(tmp_path, monkeypatch):
    (tmp_path / "data").mkdir()
    (tmp_path / "a:b").mkdir()
    (tmp_path / "rw").mkdir()
    (tmp_path / "file").write_text("")
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("text", "host", "guest", "writable"),
    [
        ("data", "data", "data", False),
        ("data:ro", "data", "data", False),
        ("data:rw", "data", "data", True),
        ("data:/in", "data", "/in", False),
        ("data:/in:rw", "data", "/in", True),
        ("data::/in:rw", "data", "/in", True),
        (".", ".", ".", False),
        ("a\\:b:/in", "a:b", "/in", False),
        ("rw", "rw", "rw", False),
        ("rw:rw", "rw", "rw", True),
    ],
)
@pytest.mark.usefixtures("here")
def test_directory_grant_is_read_only_by_default(text, host, guest, writable):
    assert parse_directory_grant(text) == Grant(Path(host), guest, writable=writable)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("nowhere", "does not exist"),
        ("file", "not a directory"),
        ("data:/in:rx", "HOST:GUEST"),
        ("", "HOST"),
        ("data:", "HOST"),
        (":/in", "HOST"),
        ("data:/in:rw:rw", "HOST"),
    ],
)
@pytest.mark.usefixtures("here")
def test_invalid_directory_grant_is_rejected(text, says):
    with pytest.raises(ValueError, match=says):
        parse_directory_grant(text)


@pytest.mark.parametrize(
    ("text", "grant"),
    [
        ("kept", VolumeGrant("kept", (), "/kept", writable=False)),
        ("kept:rw", VolumeGrant("kept", (), "/kept", writable=True)),
        ("kept/a/b:/in", VolumeGrant("kept", ("a", "b"), "/in", writable=False)),
        ("kept/a:rw", VolumeGrant("kept", ("a",), "/kept/a", writable=True)),
        ("kept:/in:rw", VolumeGrant("kept", (), "/in", writable=True)),
    ],
)
def test_volume_is_read_only_by_default(text, grant):
    assert parse_volume(text) == grant


@pytest.mark.parametrize("text", ["", ":/in", "kept:", "/a", "kept//a", "kept/", "kept:/in:rx"])
def test_invalid_volume_is_rejected(text):
    with pytest.raises(ValueError, match="VOLUME"):
        parse_volume(text)


def test_env_option_sets_or_inherits_variables(monkeypatch):
    monkeypatch.setenv("HERE", "from here")
    assert environment(["A=1", "B=x=y", "EMPTY=", "HERE", "A=2"]) == {
        "A": "2",
        "B": "x=y",
        "EMPTY": "",
        "HERE": "from here",
    }


def test_unset_host_variable_is_not_passed_on(monkeypatch):
    monkeypatch.delenv("ABSENT", raising=False)
    assert environment(["ABSENT", "A=1"]) == {"A": "1"}


def test_variable_without_a_name_is_rejected():
    with pytest.raises(ValueError, match="no name"):
        environment(["=value"])


def test_env_file_is_parsed(tmp_path, monkeypatch):
    monkeypatch.setenv("HERE", "from here")
    monkeypatch.delenv("ABSENT", raising=False)
    path = tmp_path / "vars"
    path.write_text('# A=0\n\n  A=1\nB= x="y" # z \nHERE \nABSENT\n   \nEMPTY=\nA=2')
    assert read_environment_file(str(path)) == {
        "A": "2",
        "B": ' x="y" # z ',
        "HERE": "from here",
        "EMPTY": "",
    }


@pytest.mark.parametrize("line", ["export A=1", "=1", "A =1", "A\0=1", "A=1\0", "A B"])
def test_invalid_env_file_line_is_reported_by_number(tmp_path, line):
    path = tmp_path / "vars"
    path.write_text(f"A=1\n{line}\n")
    with pytest.raises(ValueError, match=r"line 2: invalid variable name"):
        read_environment_file(str(path))


def test_unreadable_env_file_is_reported(tmp_path):
    with pytest.raises(ValueError, match="cannot be read: No such file"):
        read_environment_file(str(tmp_path / "vars"))
    (tmp_path / "vars").write_bytes("A=Grüße".encode("latin-1"))
    with pytest.raises(ValueError, match="line 1 has the byte 0xfc"):
        read_environment_file(str(tmp_path / "vars"))


def test_options_that_have_no_effect_are_reported(capsys):
    warn_of_hidden_mounts(*map(parse_volume, ("a:/d", "b:/d:rw", "c")))
    read_items(b"id,name\n1,ada", "stdin", None, "id")
    mounts, key = capsys.readouterr().err.splitlines()
    assert "mounts at /d" in mounts
    assert "--format csv" in key
