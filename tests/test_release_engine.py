"""A release builds and ships exactly the pinned wasmtime library, and a newer patch is reported."""

import subprocess
import zipfile

import pytest
import release
import release_engine
from builder.system import BuildError, sha256_of

from wetware.wasm.system.engine_library import LIBRARY_VARIABLE, PACKAGED_ENGINE_DIRECTORY, SUPPORTED_SERIES

SERIES = max(SUPPORTED_SERIES)
PINNED = release_engine.pinned_version()
CARGO = """#!/bin/sh
echo "$@" >> "$CARGO_TARGET_DIR.log"
/bin/mkdir -p "$CARGO_TARGET_DIR/release" && /bin/cp "$LIBRARY" "$CARGO_TARGET_DIR/release"
"""


@pytest.fixture
def library(tmp_path, monkeypatch):
    """Return the file that a scripted cargo builds, for an empty checkout."""
    path = tmp_path / "libwasmtime.so"
    path.write_text("\x7fELF".ljust(64, "\0") + f"\nversion: {PINNED}\n\nThis is a bug in Wasmtime")
    for name in "cargo", "cmake", "cc":
        (tmp_path / name).write_text(CARGO)
        (tmp_path / name).chmod(0o700)
    monkeypatch.delenv(LIBRARY_VARIABLE, raising=False)
    monkeypatch.setattr(release_engine, "ROOT", tmp_path)
    for name, value in {"PATH": tmp_path, "LIBRARY": path, "CARGO_TARGET_DIR": tmp_path / "target"}.items():
        monkeypatch.setenv(name, str(value))
    return path


def placed(project):
    folder = project.joinpath("src", *PACKAGED_ENGINE_DIRECTORY.parts[-3:])
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def test_pinned_version_is_the_patched_one_of_the_newest_series():
    assert SUPPORTED_SERIES[SERIES].min_patched <= PINNED < f"{SERIES + 1}."
    assert f'version = "={PINNED}"' in (release_engine.CRATE / "Cargo.toml").read_text()


def test_release_builds_the_library_once_and_ships_only_that_file(library, tmp_path):
    (tmp_path / release_engine.FOLDER).mkdir(parents=True)
    (tmp_path / release_engine.FOLDER / "51.0.2-00.so").touch()
    for project in tmp_path / "wheel", tmp_path:
        release_engine.place_pinned_library(project)
        assert placed(project) == {f"{PINNED}-{sha256_of(library)}.so": library.read_bytes()}
    (command,) = (tmp_path / "target.log").read_text().splitlines()
    assert command.startswith("build --release --locked")


def test_failed_build_names_its_cause_and_changes_nothing(library, tmp_path, monkeypatch):
    library.unlink()
    with pytest.raises(BuildError, match="cargo failed"):
        release_engine.build_library()
    (tmp_path / "cmake").unlink()
    with pytest.raises(BuildError, match="install cmake"):
        release_engine.build_library()
    monkeypatch.setenv(LIBRARY_VARIABLE, str(library))
    with pytest.raises(BuildError, match=f"unset {LIBRARY_VARIABLE}"):
        release_engine.place_pinned_library(tmp_path)
    assert not (tmp_path / "src").exists()


@pytest.mark.parametrize("step", ["rehearse", "image", "push"])
@pytest.mark.parametrize("found", ["missing", f"{SERIES}.0.0"])
def test_wheel_without_the_pinned_engine_is_refused(library, tmp_path, step, found):
    path = tmp_path / release._own_wheel().replace("*", "cp3-linux")
    with zipfile.ZipFile(path, "w") as wheel:
        if found != "missing":
            content = library.read_text().replace(PINNED, found)
            wheel.writestr(f"wetware/wasm/packaged_engine/{PINNED}-00.so", content)
    with pytest.raises(BuildError, match=f"{path.name} is {found}, but a release needs wasmtime {PINNED}"):
        release.main([step, "--repository=Us/wetware", f"--folder={tmp_path}"])


@pytest.mark.slow
def test_only_a_newer_release_of_the_series_is_reported(tmp_path, monkeypatch):
    def git(*arguments):
        return subprocess.check_output(["git", "-C", tmp_path, *arguments], text=True).strip()

    monkeypatch.setattr(release_engine, "pinned_version", lambda: f"{SERIES}.0.2")
    git("init", "--quiet")
    with pytest.raises(BuildError, match="cannot list the releases"):
        release_engine.check_for_patch(str(tmp_path))
    blob = git("hash-object", "-w", __file__)
    for version in f"{SERIES}.0.2", f"{SERIES}.0.3-rc.1", f"{SERIES + 1}.0.0":
        git("update-ref", f"refs/tags/v{version}", blob)
    release_engine.check_for_patch(str(tmp_path))
    git("update-ref", f"refs/tags/v{SERIES}.0.10", blob)
    with pytest.raises(BuildError, match=f"{SERIES}.0.10 is released, but wetware uses {SERIES}.0.2"):
        release_engine.check_for_patch(str(tmp_path))
