"""The Python alternatives to shell commands, for the hint after a refused command (`hints.py`)."""

from __future__ import annotations

import re
import shlex
from importlib.util import find_spec
from typing import Final

__all__ = ["alternatives"]

_ALTERNATIVES: Final = {
    "ls dir": "os.listdir(path)",
    "find tree": 'pathlib.Path(path).rglob("*")',
    "cat less more": "print(open(path).read()), or `%%writefile NAME` to write a file",
    "head": "open(path).readlines()[:10]",
    "tail": "open(path).readlines()[-10:]",
    "wc": "len(open(path).readlines())",
    "grep egrep rg": "[line for line in open(path) if re.search(pattern, line)]",
    "sed awk cut tr": "re.sub() or str.split() on the lines of open(path)",
    "sort uniq": "sorted(lines) or collections.Counter(lines)",
    "echo printf": 'print(text), or open(path, "w").write(text)',
    "pwd": "os.getcwd()",
    "cd": "os.chdir(path)",
    "mkdir": "os.makedirs(path, exist_ok=True)",
    "touch": "pathlib.Path(path).touch()",
    "cp": "shutil.copy(source, target) or shutil.copytree(source, target)",
    "mv": "shutil.move(source, target)",
    "rm rmdir": "os.remove(path) or shutil.rmtree(path)",
    "chmod": "os.chmod(path, mode)",
    "du stat file": "os.stat(path) or mimetypes.guess_type(path)",
    "df": "shutil.disk_usage(path)",
    "diff cmp": "difflib.unified_diff(old_lines, new_lines)",
    "zip unzip tar": "shutil.unpack_archive(path, folder) or shutil.make_archive(name, format, folder)",
    "gzip gunzip zcat": "gzip.open(path)",
    "curl wget": "urllib.request.urlopen(url), which reaches only granted hosts",
    "md5sum sha1sum sha256sum": 'hashlib.file_digest(open(path, "rb"), algorithm).hexdigest()',
    "env export printenv": "os.environ",
    "date": "datetime.datetime.now()",
    "sleep": "time.sleep(seconds)",
    "uname": "platform.uname()",
    "which": "importlib.util.find_spec(module)",
    "jq": "json.load(open(path))",
    "sqlite3": "sqlite3.connect(path)",
    "pdftotext": "the package pypdf",
    "apt apt-get brew conda mamba": "`%pip install NAME`, which handles only Python packages",
}
_BY_COMMAND: Final = {name: text for names, text in _ALTERNATIVES.items() for name in names.split()}


def alternatives(commands: list[list[str]]) -> str:
    """Return advice for the commands, each given as its words; "" if there is none."""
    advice = [*map(_alternative, commands), *map(_pytest_plugin, commands)]
    return "; ".join(dict.fromkeys(filter(None, advice)))


def _pytest_plugin(words: list[str]) -> str | None:
    if re.search(r"\bpytest .*--cov\b", " ".join(words)) and find_spec("pytest_cov") is None:
        return "--cov needs the package pytest-cov: install that first, or leave the option out"
    return None


def _alternative(words: list[str]) -> str | None:
    program, *rest = (words[1:] if words[:1] == ["sudo"] else words) or [""]
    name = program.rpartition("/")[2]
    if name.endswith(".py") or name.startswith("-"):  # `sys.executable` may be empty in a guest
        return _alternative(["python", program, *rest])
    if name == "pytest":
        return f"instead of pytest, use pytest.main({rest})"
    if not re.fullmatch(r"python[\d.]*|", name):
        return f"instead of {name}, use {_BY_COMMAND[name]}" if name in _BY_COMMAND else None
    rest = rest[1:] if rest[:1] == ["-u"] else rest
    if rest[:1] in (["-V"], ["--version"]):
        return "instead of python, use sys.version"
    if not rest or (rest[0].startswith(("-", "<")) and rest[0] != "-m"):
        return "instead of python, run the code directly, or with exec(code, {})"
    return f"instead of python, use the line `%run {shlex.join(rest)}`"
