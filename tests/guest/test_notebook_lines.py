"""The translation of notebook lines, the spellings of pip, and the hints, without a sandbox."""

import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from wetware.guest.notebook import commands, translation
from wetware.guest.runner.hints import hint


@pytest.fixture
def guest(monkeypatch):
    """Provide the modules under test, as in a sandbox without subprocesses."""
    monkeypatch.setattr(commands, "spawning", None)
    monkeypatch.setenv("PATH", "/nonexistent")  # or the pip of an active venv would really install packages
    return SimpleNamespace(commands=commands, translate=translation.translate, hint=hint)


@pytest.fixture
def pip_calls(monkeypatch):
    """Replace pip with one that refuses the package "bad", and return the list of its calls."""
    calls = []

    def run(arguments):
        calls.append(arguments)
        return (1, "refused") if "bad" in arguments else (0, "done")

    monkeypatch.setitem(sys.modules, "wetware.guest.pip_command", SimpleNamespace(run=run))
    return calls


def complete(guest, command, **options):
    """Return the ended process of a command that runs inside the session, or None for any other command."""
    process, options = SimpleNamespace(), {"args": command, **options}
    return process if guest.commands.start_pip(process, options, None, needs_process=False) else None


@pytest.mark.parametrize(
    "python",
    [
        'text = """\n%time x\n!ls\npip install x\n"""\n',
        'text = f"""{1}\n!ls\n"""\n',
        "x = (7\n%time)\n",
        "x = 7 \\\n%time\n",
        "# it's\nx = 'a\f!ls'\r\n",
        "if x:\n    y = [1\n  != 2]\n",
    ],
)
def test_python_between_notebook_lines_keeps_its_text_and_line_numbers(guest, python):
    translated = guest.translate(f"!echo it's \\\n  (\n{python}%pwd")
    assert translated.split("\n", 2)[2].startswith(python)
    compile(translated, "cell", "exec")


@pytest.mark.parametrize(
    "command",
    [
        "pip install a>=1",
        "pip3 install 'a>=1'  # it's needed",
        "/usr/bin/python3.12 -m pip install a>=1 > /dev/null 2>&1",
        "uv pip install a>=1 2>&1 | tail -n 1",
        " -m pip install a>=1",
        "pip install a>=1 || pip install b",
        ["", "-m", "pip", "install", "a>=1"],
    ],
)
def test_each_spelling_reaches_pip(guest, pip_calls, command):
    assert complete(guest, command, stdout=subprocess.PIPE).communicate() == (b"done\n", None)
    assert pip_calls == [["install", "a>=1"]]


@pytest.mark.parametrize(
    "command",
    [[""], "pip freeze > file", "pip list | grep a", "pip install a && python a.py", "v/bin/pip install a"],
)
def test_other_lines_need_a_process(guest, pip_calls, command):
    assert complete(guest, command) is None
    assert not pip_calls


def test_failed_pip_stops_a_chain(guest, pip_calls, capsys):
    assert guest.commands.run("pip install bad && pip install b") == 1
    assert capsys.readouterr() == ("", "refused\n")
    assert len(pip_calls) == 1


def test_refusal_is_shown_even_if_the_output_is_discarded(guest, pip_calls, capsys):
    process = complete(guest, "pip install bad", stderr=subprocess.DEVNULL)
    assert (process.returncode, capsys.readouterr().err, len(pip_calls)) == (1, "refused\n", 1)


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("pip install a; ls -la", "os.listdir"),
        ("cat a | wc -l", "len(open"),
    ],
)
def test_commands_get_an_alternative_if_there_is_no_shell(guest, command, advice):
    with (
        patch("subprocess.Popen", side_effect=FileNotFoundError),
        pytest.raises(FileNotFoundError) as refused,
    ):
        guest.commands.run(command)
    assert advice in guest.hint(refused.value, [])


@pytest.mark.parametrize("files", [{}, {"a.py": b""}, {"a.py": b"", "requirements.txt": b""}])
@pytest.mark.parametrize(
    ("module", "package"),
    [("fitz", "pymupdf"), ("Crypto.Cipher", "pycryptodome"), ("google", "PACKAGE"), ("nowhere", "PACKAGE")],
)
def test_hint_names_only_a_known_package(guest, files, module, package):
    advice = guest.hint(ModuleNotFoundError(name=module), files)
    assert package in advice
    assert f'"{module}"' not in advice


def test_hint_says_that_nothing_listens_on_the_loopback(guest):
    def connect(address):
        raise ConnectionRefusedError(address)

    with pytest.raises(ConnectionRefusedError) as refused:
        connect(("localhost", 80))
    assert guest.hint(refused.value, {}).startswith("no server in the sandbox listens")


def test_hint_in_a_command_recommends_pip(guest, monkeypatch):
    monkeypatch.delitem(sys.modules, "yaml", raising=False)  # another test may have imported it
    assert "use `pip install pyyaml`" in guest.hint(ModuleNotFoundError(name="yaml"), {}, in_subprocess=True)


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        (ModuleNotFoundError(name="duckdb"), "use sqlite3"),
        (ModuleNotFoundError(name="cv2"), "use pillow"),
        (ModuleNotFoundError(name="fitz"), "use pypdf"),
        (
            ImportError("Unable to find a usable engine; tried using: 'pyarrow', 'fastparquet'."),
            "arro3-io",
        ),
        (OSError("Cannot save file into a non-existent directory: '/no/such'"), "os.makedirs('/no/such')"),
        (FileNotFoundError(2, "No such file", "/no/such/a.txt"), "os.makedirs('/no/such')"),
    ],
)
def test_hint_names_a_way_that_works(guest, error, advice):
    assert advice in guest.hint(error, {})
