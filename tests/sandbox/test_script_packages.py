"""`ww run` fetches the packages in a script's inline metadata, without running their code."""

import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware.admin.command_error import CommandError
from wetware.cli.script_packages import bundle_script_packages
from wetware.packages.declared import is_index_requirement
from wetware.sandbox import packages
from wetware.sandbox.packages import script_with_packages
from wetware.wasm.python.bundle import MAIN_FILE_NAME, BundleError, create_archive, unbundle

pytestmark = OTHER_MODE_NIGHTLY

HEAD = "# /// script\n# dependencies = [{}]\n# ///\nimport first\n"


class Quiet(SimpleHTTPRequestHandler):
    asked = []  # noqa: RUF012 - of all requests

    def log_message(self, *_arguments):
        self.asked.append(self.path)


@pytest.fixture
def index(tmp_path, monkeypatch):
    """Serve a local package index, and provide a function that adds a wheel."""
    root = tmp_path / "index"
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(Quiet, directory=root))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"
    monkeypatch.setenv("PIP_INDEX_URL", f"{url}/simple")
    monkeypatch.setenv("PIP_FIND_LINKS", "")
    monkeypatch.setattr(packages, "cache_root", lambda: tmp_path / "cache")
    Quiet.asked.clear()

    def add(name, **made):
        wheel = make_wheel(root / "files", name, **made)
        page = root / "simple" / name / "index.html"
        page.parent.mkdir(parents=True)
        page.write_text(f'<a href="/files/{wheel.name}">{wheel.name}</a>')

    add.url = url
    yield add
    server.shutdown()
    server.server_close()


def build(*requirements):
    head = HEAD.format(", ".join(f'"{each}"' for each in requirements))
    return script_with_packages(head.encode(), lambda _line: None)


@pytest.mark.slow
def test_declared_packages_and_dependencies_are_bundled(index):
    index("first", files={"first.py": "import second"}, requires=["second>=1"])
    index("second", files={"second.py": "value = 2"})
    files = unbundle(build("first"))
    assert {"first.py", "second.py"} < files.keys()
    assert files[MAIN_FILE_NAME] == HEAD.format('"first"').encode()
    asked = len(Quiet.asked)
    assert unbundle(build("first")) == files
    assert len(Quiet.asked) == asked  # they were cached


def test_script_without_dependencies_is_unchanged():
    assert script_with_packages(b"print(1)", print) is None
    assert script_with_packages(b"# /// script\n# ///\n", print) is None


@pytest.mark.slow
def test_script_dependencies_are_installed_only_for_single_file_python_programs(index, tmp_path):
    index("first", files={"first.py": ""})
    script, source = tmp_path / "app.py", HEAD.format('"first"')
    script.write_bytes(source.encode("utf-16"))  # as some shells save it
    assert "first.py" in unbundle(bundle_script_packages(script, "app.py"))
    assert "first.py" in unbundle(
        bundle_script_packages(create_archive({MAIN_FILE_NAME: source.encode()}), "stdin")
    )
    module, built = tmp_path / "app.wat", create_archive({MAIN_FILE_NAME: source.encode(), "first.py": b""})
    module.write_text(source)
    assert bundle_script_packages(module, "app.wat") is module
    assert bundle_script_packages(built, "stdin") is built
    script.write_text(HEAD.format('"./first"'))
    with pytest.raises(
        CommandError, match=r"^app\.py: the program's script metadata names '\./first'"
    ) as refused:
        bundle_script_packages(script, "app.py")
    assert refused.value.exit_code == 126
    assert "--no-fetch" in refused.value.hint


@pytest.mark.slow
@pytest.mark.parametrize("needed", ["second.tar.gz", "second-1.0-py3-none-any.whl"])
def test_direct_url_dependency_is_refused_without_a_request(index, needed):
    index("first", files={"first.py": ""}, requires=[f"second @ {index.url}/{needed}"])
    with pytest.raises(BundleError, match="second"):
        build("first")
    assert f"/{needed}" not in Quiet.asked


@pytest.mark.parametrize(
    ("requirement", "is_one"),
    [
        ("six", True),
        ("Six_2.x[a, b-c] >= 1.0, <2, !=1.5.*", True),
        ("six (>=1)", True),
        ("six==1.0+local.1 ; python_version > '3.11' and os_name == 'a/b'", True),
        ("six @ https://example.invalid/six-1-py3-none-any.whl", False),
        ("six @ file:six.zip", False),
        ("https://example.invalid/six.whl", False),
        ("git+https://example.invalid/six", False),
        ("./six", False),
        ("six.zip", False),
        ("six.ZIP[extra]", False),
        ("six==1.tar.gz", False),
        ("--pre", False),
        ("six\n--pre", False),
        ("six; os_name == 'a'\n--pre", False),
        ("", False),
    ],
)
def test_package_index_requirements_are_distinguished_from_urls_and_paths(requirement, is_one):
    assert is_index_requirement(requirement) == is_one
