"""An empty path names no file, as on Linux. wasi-libc takes it for the working directory."""

import subprocess
import sys

from guests_fixtures import PYTHON_GUESTS

from wetware import Node

pytestmark = PYTHON_GUESTS

PROGRAM = """
import os, shutil, tempfile
with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    open("kept", "w").close()
    here = os.open(".", os.O_RDONLY)
    one = (os.stat, os.lstat, os.mkdir, os.rmdir, os.unlink, os.readlink, os.utime)
    calls = [(each, [""], {}) for each in (*one, open, os.listdir, os.scandir, os.chdir, shutil.rmtree)]
    calls += [(each, [""], {"dir_fd": here}) for each in one]
    calls += [(os.open, ["", os.O_RDONLY], {"dir_fd": here}), (os.truncate, ["", 0], {})]
    for paths in ("", "new"), ("kept", ""):
        calls += [(each, paths, {}) for each in (os.rename, os.link, os.symlink)]
        calls += [(os.rename, paths, {"src_dir_fd": here, "dst_dir_fd": here})]
        calls += [(os.symlink, paths, {"dir_fd": here})]
    for function, paths, options in calls:
        try:
            function(*paths, **options)
        except FileNotFoundError:
            continue
        print(function, paths, options)
    print(os.path.exists(""), os.access("", os.F_OK), os.access("", os.F_OK, dir_fd=here), os.listdir())
"""
EXPECTED = "False False False ['kept']\n"


def test_expected_output_is_that_of_linux():
    assert subprocess.check_output([sys.executable, "-c", PROGRAM], text=True) == EXPECTED


async def test_empty_path_is_not_the_working_directory():
    async with Node() as node:
        result = await node.run(PROGRAM)
    assert result.stdout == EXPECTED, result.stderr
