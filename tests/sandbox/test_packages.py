"""Packages that snippets import. The tests build their own wheels, so no index is contacted."""

import errno
import os
import tempfile
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware.errors import LocalError, WetwareError
from wetware.sandbox import packages

pytestmark = OTHER_MODE_NIGHTLY


@pytest.fixture
def wheels(tmp_path, monkeypatch):
    monkeypatch.setattr(packages, "cache_root", lambda: tmp_path / "cache")
    folder = tmp_path / "wheels"
    program = "import second\nvalue = second.value"
    make_wheel(folder, "first", files={"first.py": program}, requires=["second"])
    make_wheel(folder, "second", files={"second.py": "value = 2", "second.txt": "two"})
    return folder


@pytest.mark.parametrize(
    "requirement",
    ["-r /dev/null", "--index-url=x", "first\n--pre", "./first", "first @ file:///first.whl", ""],
)
async def test_pip_option_is_rejected_as_a_requirement(wheels, requirement):
    with pytest.raises(LocalError, match="invalid requirement"):
        await packages.program_with_packages([requirement, wheels])


async def test_invalid_packages_argument_is_rejected(wheels):
    with pytest.raises(LocalError, match=r"invalid packages .*use a list"):
        await packages.program_with_packages("first")
    with pytest.raises(LocalError, match="use a list of requirements"):
        await packages.program_with_packages([1, wheels])


@pytest.mark.slow
async def test_bundle_is_cached_until_a_wheel_changes(wheels):
    program = await packages.program_with_packages(["first", wheels])
    made = program.stat().st_mtime_ns
    assert await packages.program_with_packages([wheels, "first"]) == program
    assert program.stat().st_mtime_ns == made
    os.utime(next(wheels.glob("second*")), ns=(1, 1))
    assert await packages.program_with_packages(["first", wheels]) != program


@pytest.mark.slow
async def test_full_cache_is_reported_with_its_folder_and_keeps_no_partial_file(wheels, monkeypatch):
    program = await packages.program_with_packages(["first", wheels])
    program.unlink()
    before, create = set(program.parent.iterdir()), tempfile.mkstemp

    def on_full_disk(**options):
        with Path("/dev/full").open("wb") as full:
            os.dup2(full.fileno(), (made := create(**options))[0])
        return made

    with monkeypatch.context() as patch:
        patch.setattr(tempfile, "mkstemp", on_full_disk)
        with pytest.raises(WetwareError, match=rf"No space left.*WW_CACHE.*{program.parent}") as refused:
            await packages.program_with_packages(["first", wheels])
    assert (refused.value.errno, set(program.parent.iterdir())) == (errno.ENOSPC, before)
    assert await packages.program_with_packages(["first", wheels]) == program


@pytest.mark.slow
async def test_warning_is_logged_if_an_older_version_is_chosen(wheels, caplog):
    make_wheel(wheels, "shapes", "1.0", files={"shapes.py": ""})
    make_wheel(wheels, "shapes", "2.0", files={"shapes.so": b""}, tag="cp314-cp314-linux_x86_64")
    await packages.program_with_packages(["shapes", wheels])
    assert caplog.messages == ["shapes 1.0 is used instead of 2.0, which has native code"]


async def test_directory_without_wheels_is_an_error(tmp_path, wheels):
    with pytest.raises(LocalError, match="no wheels in"):
        await packages.program_with_packages([tmp_path])


class TestInside:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_wheel_directory_without_package_names_installs_all_its_wheels(self, node, wheels):
        assert (await node.run("import first\nfirst.value", packages=[wheels])).value == 2

    @pytest.mark.slow
    async def test_package_is_installed_with_its_dependencies(self, node, wheels):
        result = await node.run("import first\nfirst.value", packages=["first", wheels])
        assert (result.value, result.stderr) == (2, "")
        async with node.interpreter(packages=["first", wheels]) as python:
            assert (await python.run("import first\nfirst.value")).value == 2

    @pytest.mark.slow
    async def test_package_finds_its_data_files_and_metadata(self, node, wheels):
        source = """
import importlib.metadata, os, second
beside = os.path.dirname(second.__file__)
with open("second.txt", "w") as own:
    own.write("mine")
os.chdir("/tmp")
(open(f"{beside}/second.txt").read(), open("/second.txt").read(), importlib.metadata.version("second"))
"""
        result = await node.run(source, packages=["second", wheels])
        assert (result.value, result.stderr) == (("two", "mine", "1.0"), "")

    @pytest.mark.slow
    async def test_modules_of_a_large_package_are_compiled_before_the_first_run(self, node, wheels):
        text = f'"""{"x" * packages.PRECOMPILE_THRESHOLD_BYTES}"""'
        files = {
            "large/__init__.py": f"import large.part\n{text}",
            "large/part.py": text,
            "other.py": "1 / 0",
        }
        make_wheel(wheels, "large", files=files)
        make_wheel(wheels, "later", files=files)
        needs = ["large", wheels]
        assert (await node.run("import sys; 'large' in sys.modules", packages=needs)).value is False
        modules = (await node.load(await packages.program_with_packages(needs))).modules
        assert all(modules._find_cached_code(file) for file in files)
        await packages.program_with_packages(["later", wheels])  # bundled, but not compiled yet
        await node.prepare(packages=["later", wheels])
        modules = (await node.load(await packages.program_with_packages(["later", wheels]))).modules
        assert all(modules._find_cached_code(file) for file in files)

    @pytest.mark.slow
    async def test_native_wheel_is_refused(self, node, wheels):
        make_wheel(wheels, "fast", files={"fast.so": b""}, tag="cp314-cp314-linux_x86_64")
        with pytest.raises(LocalError, match="native code"):
            await node.run("import fast", packages=["fast", wheels])
