"""The host's pip follows its settings for indexes and connections, and none that gets around a guard."""

import os
import sys

import pytest
from tiny_wheels import make_wheel

from wetware.packages import fetch
from wetware.packages.declared import DeclaredDependencies
from wetware.wasm.python.bundle import BundleError

pytestmark = pytest.mark.slow


@pytest.fixture
def download(tmp_path, monkeypatch):
    """Return a function that fetches `top` from the test's folder, with settings in variables or a file."""
    for name in [name for name in os.environ if name.startswith("PIP_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    monkeypatch.setenv("PIP_INDEX_URL", tmp_path.as_uri())
    fetch._warn_about_setting.cache_clear()

    def run(settings, section=""):
        settings = {"no-index": "1", "find-links": tmp_path, **settings}
        if section:
            lines = [f"{name} = {value}" for name, value in settings.items()]
            (tmp_path / "pip.conf").write_text("\n".join([f"[{section}]", *lines]))
        else:
            for name, value in settings.items():
                monkeypatch.setenv(f"PIP_{name.upper().replace('-', '_')}", str(value))
        needed = DeclaredDependencies(None, tmp_path, ("top",), ())
        files = fetch.fetch(needed, tmp_path / "into", links=(), say=print, index_only=True)
        return [path.name.removesuffix("-py3-none-any.whl") for path in files]

    return run


@pytest.mark.guarantee("helper-processes")
@pytest.mark.parametrize("section", ["", "global"])
def test_pip_takes_only_listed_settings(download, tmp_path, caplog, section):
    make_wheel(tmp_path, "top", "1", requires=["other"], files={})
    for name, version in ("other", "1"), ("other", "2"), ("unwanted", "1"):
        make_wheel(tmp_path, name, version, files={})
    (tmp_path / "pins").write_text("other<2")
    (tmp_path / "more").write_text("unwanted")
    settings = {
        "constraint": tmp_path / "pins",
        "python": sys.executable,
        "no-deps": "1",
        "requirement": tmp_path / "more",
        "use-deprecated": "legacy-resolver",
        "use-feature": "truststore fast-deps",
        "progress-bar": "off",
        "user": "1",
    }
    assert download(settings, section) == ["other-1", "top-1"]
    ignored = ["no-deps", "python", "requirement", "use-deprecated=legacy-resolver", "use-feature=fast-deps"]
    assert sorted(record.args[0] for record in caplog.records) == ignored


@pytest.mark.guarantee("helper-processes")
def test_project_that_a_file_of_constraints_includes_is_not_built(download, tmp_path):
    make_wheel(tmp_path, "top", "1", files={})
    (tmp_path / "pyproject.toml").write_text(
        '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]'
    )
    (tmp_path / "backend.py").write_text("open(__file__ + '.ran', 'w')")
    (tmp_path / "pins").write_text("--requirement more")
    (tmp_path / "more").write_text(f"--editable {tmp_path}")
    with pytest.raises(BundleError, match=r"is not a wheel|URL"):
        download({"constraint": tmp_path / "pins"})
    assert not (tmp_path / "backend.py.ran").exists()
