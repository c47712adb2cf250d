"""Reading a program never follows a link that a guest could have made out of its folder."""

import os

import pytest

from wetware.base.system import host_paths
from wetware.errors import LimitError
from wetware.wasm.loading.loader import NotRunnableError, program_bytes
from wetware.wasm.python import bundle
from wetware.wasm.python.bundle import BundleError, read_program_files


@pytest.fixture
def project(tmp_path):
    (tmp_path / "secret").write_text("outside")
    (folder := tmp_path / "project").mkdir()
    (folder / "__main__.py").write_text("inside")
    return folder


def test_inner_and_absolute_links_are_followed(project):
    (project / "inner").symlink_to("__main__.py")
    (project / "absolute").symlink_to(project.parent / "secret")
    (project / "up").symlink_to("..")
    assert read_program_files(project) == {
        "__main__.py": b"inside",
        "inner": b"inside",
        "absolute": b"outside",
    }


@pytest.mark.parametrize("target", ["../secret", ".up/secret", "{}/.up/secret"])
def test_relative_link_out_of_a_programs_folder_is_refused(project, target):
    (project / ".up").symlink_to("..")
    (project / "data").symlink_to(target.format(project))
    with pytest.raises(BundleError, match="leads out of the program's folder"):
        read_program_files(project)


def test_link_that_appears_after_its_check_is_not_followed(project, monkeypatch):
    def swap(*_):
        (project / "__main__.py").unlink()
        (project / "__main__.py").symlink_to("../secret")

    monkeypatch.setattr(bundle, "check_links", swap)
    with pytest.raises(BundleError, match="cannot be read"):
        read_program_files(project)


@pytest.mark.parametrize("name", ["a.py", "a.wasm"])
async def test_no_link_out_of_a_directory_that_was_writable_is_loaded(project, name, monkeypatch):
    monkeypatch.setattr(host_paths, "_is_marked_writable", lambda directory: directory == project)
    (project / name).symlink_to(project.parent / "secret")
    for path in (project, project / name):
        with pytest.raises(NotRunnableError, match="symbolic link that leads out"):
            await program_bytes(path)


def test_huge_sparse_file_is_refused_before_it_is_read(project):
    os.truncate(project / "__main__.py", 1 << 40)
    with pytest.raises(LimitError, match="more than"):
        read_program_files(project)
