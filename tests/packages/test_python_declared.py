"""A project's declared dependencies are either used or reported as ignored."""

import pytest

from wetware.packages.declared import read_dependencies
from wetware.packages.poetry import requirements_of
from wetware.wasm.python.bundle import BundleError


@pytest.fixture
def project(tmp_path):
    def project(text, name="pyproject.toml"):
        (tmp_path / name).write_text(text)
        return read_dependencies(tmp_path)

    return project


@pytest.mark.parametrize(
    ("said", "read"),
    [
        ("*", "six"),
        ("1.2.3", "six==1.2.3"),
        ("1.2.*", "six==1.2.*"),
        ("^1.2.3", "six>=1.2.3,<2"),
        ("^0.2.3", "six>=0.2.3,<0.3"),
        ("^0.0.3", "six>=0.0.3,<0.0.4"),
        ("^0", "six>=0,<1"),
        ("~1.2.3", "six>=1.2.3,<1.3"),
        ("~1", "six>=1,<2"),
        ("~=1.2", "six~=1.2"),
        (">= 1.0, <2", "six>=1.0,<2"),
        ("=1.5", "six==1.5"),
        ("!=1.5", "six!=1.5"),
        ({"version": "^1", "extras": ["a", "b"]}, "six[a,b]>=1,<2"),
        ({"version": "*", "markers": "sys_platform == 'wasi'"}, "six ; (sys_platform == 'wasi')"),
        (
            {"version": "*", "python": "^3.9"},
            "six ; python_full_version >= '3.9' and python_full_version < '4'",
        ),
        (
            {"url": "https://example.invalid/six-1-py3-none-any.whl"},
            "six @ https://example.invalid/six-1-py3-none-any.whl",
        ),
    ],
)
def test_poetry_versions_convert_to_requirements(said, read):
    assert requirements_of({"python": "^3.11", "six": said}) == (read,)


def test_poetry_specific_syntax_is_converted_or_rejected():
    assert requirements_of({"six": {"version": "1", "optional": True}}) == ()
    assert requirements_of({"six": [{"version": "1"}, "2"]}) == ("six==1", "six==2")
    for said in ("^1 || ^2", "latest", 5):
        with pytest.raises((ValueError, TypeError), match="six"):
            requirements_of({"six": said})


def test_poetry_project_dependencies_are_read(project):
    found = project('[tool.poetry.dependencies]\npython = "^3.11"\nsix = "^1.16"\n[tool.poetry.group.test]\n')
    assert found.requirements == ("six>=1.16,<2",)
    assert found.ignored == ("the groups of pyproject.toml are ignored: test",)


def test_dependency_groups_and_extras_are_reported_as_ignored(project):
    found = project(
        '[project]\nname = "p"\ndependencies = ["six"]\noptional-dependencies = { plot = ["x"] }\n'
        '[dependency-groups]\ndev = ["pytest"]\ndocs = ["y"]\n'
    )
    assert found.requirements == ("six",)
    assert found.ignored == (
        "the groups of pyproject.toml are ignored: dev, docs",
        "the extras of pyproject.toml are ignored: plot",
    )


def test_dynamic_dependencies_and_a_pipfile_are_reported_as_ignored(project):
    found = project('[project]\nname = "p"\ndynamic = ["dependencies"]\n')
    assert "dynamic" in found.ignored[0]
    assert read_dependencies(found.folder).ignored == found.ignored
    assert "Pipfile is not read" in project("", "Pipfile").ignored[-1]


def test_pip_options_in_a_requirements_file_are_not_mistaken_for_packages(project):
    text = (
        "-i https://example.invalid/simple\n-f wheels\n-c constraints.txt\n--pre\nshapes>=1; os_name > ''\n"
    )
    assert project(text, "requirements.txt").source is not None
    with pytest.raises(BundleError, match=r"names -e \., which is not a wheel"):
        project("-e .\n", "requirements.txt")


def test_script_metadata_with_odd_spacing_is_read_and_an_unclosed_block_is_reported(tmp_path):
    script = tmp_path / "a.py"
    for head in (
        "#/// script\n#dependencies = ['six']\n#///",
        "# /// script \n# dependencies = ['six']\n# /// ",
    ):
        script.write_text(f"#!/usr/bin/env python\n{head}\nimport six\n")
        assert read_dependencies(script).requirements == ("six",)
    script.write_text("# /// script\n# dependencies = ['six']\nimport six\n")
    with pytest.raises(BundleError, match="is not closed"):
        read_dependencies(script)


@pytest.mark.parametrize(
    "text", ["tool = 1", "project = 2", "tool.poetry = 3", "x =", "project.dependencies = 'six'"]
)
def test_invalid_pyproject_is_reported(project, text):
    with pytest.raises(BundleError, match=r"pyproject\.toml cannot be read: .*; correct it"):
        project(text)
