"""A release ships exactly the pinned wasmtime library, and a newer patch is reported."""

import platform
import subprocess
import tarfile
import zipfile

import pytest
import release
import release_engine
from builder.system import BuildError, sha256_of

from wetware import __version__
from wetware.wasm.system.engine_library import LIBRARY_VARIABLE, PACKAGED_ENGINE_DIRECTORY, inspect_library
from wetware.wasm.system.engine_library import SUPPORTED_WASMTIME_MAJOR_VERSION as SERIES


@pytest.fixture
def library(tmp_path, monkeypatch):
    monkeypatch.delenv(LIBRARY_VARIABLE, raising=False)
    monkeypatch.setattr(release_engine, "PINS", tmp_path / "pins.toml")
    path = tmp_path / "libwasmtime.so"
    path.write_text("\x7fELF".ljust(64, "\0") + f"\nversion: {SERIES}.0.2\n\nThis is a bug in Wasmtime")
    return path


def pin(path, sha256="", machine=""):
    entry = f'url = "{path.as_uri()}"\nsha256 = "{sha256 or sha256_of(path)}"'
    release_engine.PINS.write_text(f"[{machine or platform.machine()}]\n{entry}")


def test_pinned_library_is_named_by_its_hash_and_removed_with_its_pin(library, tmp_path):
    with tarfile.open(tmp_path / "c-api.tar.xz", "w:xz") as archive:
        archive.add(__file__, "c-api/min/lib/libwasmtime.so")
        archive.add(library, "c-api/lib/libwasmtime.so")
    folder = tmp_path.joinpath("src", *PACKAGED_ENGINE_DIRECTORY.parts[-3:])
    for source in library, tmp_path / "c-api.tar.xz":
        pin(source)
        release_engine.place_pinned_library(tmp_path)
        placed = {path.name: path.read_bytes() for path in folder.iterdir()}
        assert placed == {f"{SERIES}.0.2-{sha256_of(library)}.so": library.read_bytes()}
    release_engine.PINS.write_text("")
    release_engine.place_pinned_library(tmp_path)
    assert not folder.exists()


@pytest.mark.parametrize(
    ("wrong", "problem"), [({"sha256": "00"}, "not 00"), ({"machine": "amd64"}, "invalid entry amd64")]
)
def test_wrong_pin_is_refused(library, tmp_path, wrong, problem):
    pin(library, **wrong)
    with pytest.raises(BuildError, match=problem):
        release_engine.place_pinned_library(tmp_path)
    assert not (tmp_path / "src").exists()


@pytest.mark.parametrize("step", ["check", "engine", "wheel", "node-image", "push"])
@pytest.mark.parametrize("is_pinned", [False, True])
def test_steps_for_a_tag_refuse_an_unpatched_engine(library, tmp_path, monkeypatch, step, is_pinned):
    monkeypatch.setattr(release, "ROOT", tmp_path)
    monkeypatch.setenv("GITHUB_REF_TYPE", "tag")
    monkeypatch.setenv("GITHUB_REF_NAME", release.TAG)
    library.write_text(library.read_text().replace(".0.2", ".0.1"))
    release_engine.PINS.write_text("")
    if is_pinned:
        pin(library)
    with pytest.raises(BuildError, match=r"needs wasmtime 51\.0\.2.*pins\.toml.*c-api\.tar\.xz.*sha256"):
        release.main([step, "--repository=Us/wetware", f"--folder={tmp_path}"])
    assert not (tmp_path / "src").exists()


def test_rehearsal_can_use_any_library_but_its_wheel_is_not_published(library, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(release, "ROOT", tmp_path)
    monkeypatch.delenv("GITHUB_REF_TYPE", raising=False)
    (old := tmp_path / "old.so").write_text(library.read_text().replace(".0.2", ".0.1"))
    pin(old)
    release.main(["engine", f"--folder={tmp_path}"])
    assert "warning: the pinned engine" in "".join(capsys.readouterr())
    entry = f'url = "{library.as_uri()}"\nsha256 = "{sha256_of(library)}"'
    release_engine.PINS.write_text("".join(f"[{each}]\n{entry}\n" for each in release_engine.MACHINES))
    release.main(["check", f"--folder={tmp_path}"])
    path = tmp_path / f"wetware-{__version__}-cp315-cp315-linux_aarch64.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        wheel.write(old, f"wetware/wasm/packaged_engine/{SERIES}.0.2-00.so")
    with pytest.raises(BuildError, match=f"{path.name} for aarch64 is wasmtime {SERIES}.0.1"):
        release.main(["push", "--repository=Us/wetware", f"--folder={tmp_path}"])


@pytest.mark.slow
def test_only_a_newer_release_of_the_series_is_reported(library, tmp_path, monkeypatch):
    def git(*arguments):
        return subprocess.check_output(["git", "-C", tmp_path, *arguments], text=True).strip()

    monkeypatch.setattr(release_engine, "current_library", lambda: inspect_library(library))
    git("init", "--quiet")
    with pytest.raises(BuildError, match="cannot list the releases"):
        release_engine.check_for_patch(str(tmp_path))
    blob = git("hash-object", "-w", library)
    for version in f"{SERIES}.0.2", f"{SERIES}.0.3-rc.1", f"{SERIES + 1}.0.0":
        git("update-ref", f"refs/tags/v{version}", blob)
    release_engine.check_for_patch(str(tmp_path))
    git("update-ref", f"refs/tags/v{SERIES}.0.10", blob)
    with pytest.raises(BuildError, match=f"{SERIES}.0.10 is released, but wetware uses {SERIES}.0.2"):
        release_engine.check_for_patch(str(tmp_path))
