"""The package is safe to publish: it depends on no name that a stranger could own, and ships its licences."""

import re
import runpy
import shlex
import subprocess
import sys
import tomllib
import zipfile
from pathlib import Path

import pytest
import release
from builder.recipe import read_recipes
from builder.system import BuildError
from builder.wheel_file import file_stem, write_wheel
from release_projects import projects_to_publish

import wetware
from wetware.base.distribution.package_extras import EXTRAS
from wetware.errors import LocalError
from wetware.kv.etcd.member import import_etcd_libraries
from wetware.packages.fetch import how_to_install
from wetware.packages.guest_pip import GUEST_ENVIRONMENT_MARKERS

ROOT = Path(__file__).parent.parent
PYPROJECT = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
PROJECT = tomllib.loads(PYPROJECT)["project"]
GROUPS = sorted({*EXTRAS.values(), "shell"})
INSTALLS_BY_NAME = re.compile(
    r"""(?:pipx?|uv|tool) (?:install|add)(?: -\S+(?: /\S+)?)* ['"]?"""
    rf"(?:wetware(?![\w/])|\.\[[\w,-]*\b(?:{'|'.join(GROUPS)})\b)"
)


def test_deployment_files_and_documents_name_the_image_of_this_version():
    texts = [
        path.read_text() for path in (*ROOT.glob("deploy/*"), *ROOT.glob("docs/**/*.md")) if path.is_file()
    ]
    assert set(re.findall(r"/wetware(?:-sandbox)?:([\d.]+)", "".join(texts))) == {wetware.__version__}


def test_contributing_lists_every_name_to_register():
    section = (ROOT / "CONTRIBUTING.md").read_text(encoding="utf-8").partition("### Names to register")[2]
    assert [group for group in GROUPS if f"`wetware-{group}`" not in section] == []


@pytest.mark.slow
def test_no_document_or_source_installs_an_unpublished_name():
    for command in ("pip install 'wetware[data]'", "pip install -U wetware", "pip install '.[mcp,plots]'"):
        assert INSTALLS_BY_NAME.search(command)
    patterns = ("*.md", "docs/**/*.md", "examples/**/*.md", "sdk/**/*.md", "src/**/*.py", "src/**/*.txt")
    paths = [path for pattern in patterns for path in ROOT.glob(pattern)]
    # Readers pass such a name to pip even if no command does.
    assert [path for path in paths if "wetware[" in path.read_text(encoding="utf-8")] == []
    assert [path for path in paths if INSTALLS_BY_NAME.search(path.read_text(encoding="utf-8"))] == []


def test_advice_for_a_missing_extra_installs_only_local_wheels():
    advice = how_to_install(["data", "plots"])
    build, install = re.findall(r"`(.*?)`", advice)[0].split(" && ", 1)
    assert build == "python3 make.py data data plots"
    assert install.endswith(" --no-deps dist/wetware_*.whl")


def test_advice_for_missing_etcd_libraries_installs_the_extras_requirement(monkeypatch):
    monkeypatch.setitem(sys.modules, "aetcd.rpc", None)
    (requirement,) = PROJECT["optional-dependencies"]["etcd"]
    with pytest.raises(LocalError, match=f"install .*'{re.escape(requirement)}'$"):
        import_etcd_libraries()


@pytest.mark.slow
def test_workflow_calls_only_local_commands_and_needs_no_setup():
    workflow = (ROOT / ".github/workflows/release.yml").read_text(encoding="utf-8")
    required, optional = workflow.split("\n  pypi:")
    commands = [
        line
        for line in re.findall(r" run: (.*)", workflow)
        if not line.startswith(("sudo apt-get", "rustup "))
    ]
    parse = runpy.run_path(str(ROOT / "make.py"))["parse"]
    parsed = [parse(shlex.split(line.partition("python3 make.py ")[2])) for line in commands]
    steps = {name for each in parsed if each.command == "release" for name in each.names}
    assert steps == release.STEPS.keys() - {"checksums"}  # `publish` includes it
    assert not re.search(r"secrets\.|vars\.|environment:|nightly\.yml", required)
    programs = {name for recipe in read_recipes().values() for name in recipe.programs}
    assert programs <= set(re.search(r"apt-get install (.*)", workflow)[1].split())
    assert "packages-dir: extras" in optional.split("pypi-publish")[1]  # before wetware itself
    # Each of these would publish wetware although an upload was skipped or refused.
    assert not re.search(r"always\(\)|cancelled\(\)|continue-on-error|skip-existing", workflow)


def test_tag_of_another_version_is_refused(tmp_path):
    with pytest.raises(BuildError, match="the tag is v9"):
        release.main(["check", "--tag=v9", f"--folder={tmp_path}"])


def test_publishing_attaches_the_files_of_this_version_with_their_checksums(tmp_path, monkeypatch):
    calls = []
    monkeypatch.setattr(release, "call", lambda *command, **_: calls.append(command))
    add_wheels(tmp_path, "x86_64", GROUPS)
    zipfile.ZipFile(tmp_path / f"wetware-docs-{wetware.__version__}.zip", "w").close()
    files = sorted(tmp_path.iterdir())
    (tmp_path / "wetware-0.1.0.tar.gz").touch()
    release.main(["publish", "--repository=Us/wetware", f"--folder={tmp_path}"])
    assert [each for each in calls[-1] if isinstance(each, Path)] == [*files, tmp_path / "SHA256SUMS"]
    assert calls[3][-1] == f"docker://ghcr.io/us/wetware-sandbox:{wetware.__version__}"
    checked = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=tmp_path, text=True)
    assert len(checked.splitlines()) == len(files)


def add_wheels(folder, machine, names, *, version=wetware.__version__, requires=()):
    for name in names:
        lines = [f"Name: wetware-{name}", f"Version: {version}"]
        lines += [f"Requires-Dist: {each}=={version}" for each in ("wetware", *requires)]
        info = {"METADATA": "\n".join(lines).encode()}
        write_wheel(folder, file_stem(f"wetware-{name}", version), f"py3-none-linux_{machine}", {}, info)


def test_release_publishes_a_part_that_only_one_architecture_has(tmp_path):
    add_wheels(tmp_path, "x86_64", GROUPS)
    add_wheels(tmp_path, "aarch64", [*GROUPS, "science-2"], requires=["wetware-science-2"])
    assert projects_to_publish(tmp_path, PYPROJECT) == sorted([*GROUPS, "science-2"])


@pytest.mark.parametrize(
    ("names", "options", "missing"),
    [
        (["crypto", "data", "science"], {}, "wetware-plots=="),
        (GROUPS, {"version": "99"}, "wetware-crypto=="),
        (GROUPS, {"requires": ["wetware-science-2"]}, "wetware-science-2=="),
    ],
)
def test_release_is_refused_if_a_required_distribution_has_no_wheel(tmp_path, names, options, missing):
    with pytest.raises(BuildError, match="has no wheels of extras"):
        projects_to_publish(tmp_path, PYPROJECT)
    add_wheels(tmp_path, "x86_64", GROUPS)
    add_wheels(tmp_path, "aarch64", names, **options)
    with pytest.raises(BuildError, match=f"no wheel of {missing}.* for linux_aarch64"):
        projects_to_publish(tmp_path, PYPROJECT)


def test_notice_names_exactly_the_licence_texts_that_are_shipped():
    shipped = {path.name for pattern in PROJECT["license-files"] for path in ROOT.glob(pattern)}
    named = set(re.findall(r"[\w.-]+\.txt", (ROOT / "NOTICE").read_text(encoding="utf-8")))
    assert shipped == {"LICENSE", "NOTICE", *named}
    assert "COPY licenses " in (ROOT / "deploy/Containerfile").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("cpython", "PYTHON SOFTWARE FOUNDATION LICENSE VERSION 2"),
        ("cpython", "Stefan Krah"),  # libmpdec
        ("cpython", "Daan Leijen"),  # mimalloc
        ("expat", "Expat maintainers"),
        ("hacl-star", "HACL* Contributors"),
        ("musl", "Rich Felker"),
        ("zlib", "Mark Adler"),
        ("apache-2.0-with-llvm-exception", "LLVM Exceptions"),
    ],
)
def test_linked_library_has_its_licence_text(name, words):
    assert words in (ROOT / "licenses" / f"{name}.txt").read_text(encoding="utf-8")


@pytest.mark.parametrize("name", ["NOTICE", "SECURITY.md"])
def test_document_states_the_guests_python_and_its_builder(name):
    """A new builder may link other libraries, so changing its pin requires a look at these files."""
    text = " ".join((ROOT / name).read_text(encoding="utf-8").split())
    (builder,) = PROJECT["optional-dependencies"]["python-guests"]
    assert builder.replace("==", " ") in text
    assert f"CPython {GUEST_ENVIRONMENT_MARKERS['python_full_version']}" in text
