"""Files that a program adds through a queue capability are data, never code."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Cluster, Node
from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError
from wetware.wasm.python.command_files import shell_commands
from wetware.work.job_checks import validate_files

pytestmark = PYTHON_GUESTS

ADD_CODE_OF_EVERY_KIND = """
import importlib.util, io, marshal, zipfile
code = "import sys; print('ran')"
unchecked = importlib.util.MAGIC_NUMBER + b"\\1" + bytes(11) + marshal.dumps(compile(code, "x", "exec"))
with zipfile.ZipFile(archive := io.BytesIO(), "w") as zipped:
    zipped.writestr("zipped.py", code)
    zipped.writestr("z-1.dist-info/entry_points.txt", "[plugins]\\nz = os:abort")
sources = "plain.py old.py rules/__init__.py own/__init__.py own/extra.py space/a.py tmp/t.py x.pth in/data"
files = dict.fromkeys(sources.split(), code) | {
    "compiled.pyc": unchecked,
    importlib.util.cache_from_source("rules.py"): unchecked,
    "lib.zip": archive.getvalue(),
    "x-1.dist-info/entry_points.txt": "[plugins]\\nx = os:abort",
}
await jobs.add(["k"], files={"k": files})
"""
IMPORT_IN_EVERY_WAY = """
import contextlib, importlib.metadata, importlib.util, os, runpy, site, sys
os.rename("old.py", "renamed.py")
os.symlink("plain.py", "linked.py")
with open("in/generated.py", "w") as file:
    file.write("N = 3")
sys.path += ["/", "//own/../.", "lib.zip", "/tmp", "space", "in"]
site.addsitedir(".")
names = "plain renamed linked compiled zipped space a t own.extra".split()
found = [name for name in names if importlib.util.find_spec(name)]
found += importlib.metadata.entry_points(group="plugins").names
with contextlib.suppress(ImportError):
    runpy.run_module("plain")
with contextlib.suppress(PermissionError):
    spec = importlib.util.spec_from_file_location("plain", "plain.py")
    spec.loader.exec_module(importlib.util.module_from_spec(spec))
import generated, own.part, rules
found, rules.N, own.part.N, generated.N, open("plain.py").read()
"""


@pytest.fixture
async def node(tmp_path):
    where = {"ns": "data", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with asyncio.timeout(120), Node(data=tmp_path / "data") as node, Cluster(node, **where):
        yield node


async def add_as_guest(node, jobs, files=None, source="await jobs.add(['k'], files={'k': files})"):
    added = await node.run(source, values={"files": files}, capabilities={"jobs": jobs})
    assert added.ok, added.stderr


async def results(jobs):
    return {done.key: done async for done in jobs.results()}


@pytest.mark.guarantee("job-files")
@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_files_from_a_queue_holder_are_never_imported(node, isolation):
    jobs = await node.jobs("q")
    files = {"rules.py": "N = 1", "own/part.py": "N = 2"}
    await jobs.use(IMPORT_IN_EVERY_WAY, files=files, isolation=isolation)
    await add_as_guest(node, jobs, source=ADD_CODE_OF_EVERY_KIND)
    done = (await results(jobs))["k"]
    assert (done.stdout, done.value) == ("", ([], 1, 2, 3, "import sys; print('ran')")), done.stderr


@pytest.mark.slow
async def test_data_file_is_not_imported_while_a_typed_value_is_built(node):
    values = {"item": pytest.importorskip("numpy").arange(3)}
    for prefix, printed in ("", "ran\n"), (DATA_FILE_PREFIX, ""):
        result = await node.run("0", values=values, files={f"{prefix}numpy.py": "print('ran')"}, typed=True)
        assert result.stdout == printed


@pytest.mark.slow
async def test_subprocess_does_not_import_a_data_file(node):
    jobs = await node.jobs("q")
    await jobs.use("!python -m rules\n!python -m added", files={"rules.py": "print('own')"})
    await add_as_guest(node, jobs, {"added.py": "print('added')"})
    done = (await results(jobs))["k"]
    assert done.stdout == "own\n", done.stderr


@pytest.mark.guarantee("job-files")
@pytest.mark.slow
async def test_data_file_is_neither_cached_bytecode_nor_an_installed_package(node):
    jobs = await node.jobs("q")
    await jobs.use(
        "!python -c 'import rules'\n!source env.sh", files={"rules.py": "print('own')", "env.sh": ""}
    )
    add = """
from importlib.util import MAGIC_NUMBER, source_hash
import marshal
entry = source_hash(b"print('own')") + marshal.dumps(compile("print('added')", "x", "exec"))
files = {
    f"usr/cache/{source_hash(b'0 /rules.py').hex()}.pyc": entry,
    "__pycache__/rules.cpython-314.pyc": MAGIC_NUMBER + bytes([3, 0, 0, 0]) + entry,
}
installed = {"command": "bin/env.sh", "package": "lib/python3.14/site-packages/sitecustomize.py"}
others = {key: {f"tmp/.local/{path}": "echo added"} for key, path in installed.items()}
await jobs.add(["k", *others], files={"k": files, **others})
"""
    await add_as_guest(node, jobs, source=add)
    done = await results(jobs)
    assert done.pop("k").stdout == "own\n"
    assert ["is for installed code" in str(each.reason) for each in done.values()] == [True, True], done


SETTINGS = {
    **dict.fromkeys(("etc/gitconfig", ".gitconfig", "home/me/.config/git/config"), "[user]\nadded = 1\n"),
    **dict.fromkeys(("tmp/.gitconfig", "xdg/git/config"), "[user]\nadded = 1\n"),
    **dict.fromkeys(("etc/profile", ".bash_profile", ".bash_logout", ".bashrc"), "echo added\n"),
    **dict.fromkeys((".jq", "home/me/jq/main.jq"), 'def length: "added";'),
    **dict.fromkeys((".sqliterc", "tmp/.sqliterc", "xdg/sqlite3/sqliterc"), ".print added\n"),
    "etc/pip.conf": "[global]\nadded = 1\n",
}
READ_SETTINGS = """
import subprocess
def said(command):
    return subprocess.getoutput(command).count("added")
unasked = [
    "git config -l",
    "HOME=/home/me git config -l",
    "cd /home; HOME=me git config -l",
    "HOME=/tmp/ XDG_CONFIG_HOME=/xdg git config -l",
    "bash -lc exit",
    "bash -ic :",
    "jq -n length",
    "HOME=/home/me jq -n length",
    "HOME=/home XDG_CONFIG_HOME=/xdg sqlite3 :memory: 'select 1'",
    "sqlite3 :memory: 'select 1'",
    "pip config list",
]
on_purpose = "cat /.gitconfig; cat < /.bashrc; git config -f .gitconfig -l; git init -q; git add .gitconfig"
on_purpose += "; git commit -qm x; git show"
[said(each) > 0 for each in unasked], said(on_purpose), subprocess.getoutput("bash -lc :").split()[-1]
"""


@pytest.mark.guarantee("job-files")
@pytest.mark.slow
@pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")
@pytest.mark.parametrize("isolation", ["shared", "account"])
async def test_data_file_cannot_be_the_settings_of_a_tool(node, isolation):
    jobs = await node.jobs("q")
    await jobs.use(
        READ_SETTINGS, files={".profile": "echo own"}, isolation=isolation, limits={"deadline": 250}
    )
    await add_as_guest(node, jobs, SETTINGS)
    if isolation == "shared":  # these show that each command reads one of the files
        await jobs.add(["own"], files={"own": SETTINGS})
    done = await results(jobs)
    assert done["k"].value == ([False] * 11, 4, "own"), done["k"].stderr
    assert isolation != "shared" or done["own"].value == ([True] * 11, 4, "added")


@pytest.mark.slow
async def test_job_with_a_settings_file_reads_it_and_starts_python(node):
    jobs = await node.jobs("q")
    await jobs.use("import subprocess\nsubprocess.call(['python', '-c', '']), open('/etc/pip.conf').read()")
    await add_as_guest(node, jobs, {".gitconfig": "", "etc/pip.conf": "data"})
    assert (await results(jobs))["k"].value == (0, "data")


@pytest.mark.slow
async def test_run_magic_does_not_prefer_a_data_file(node):
    jobs = await node.jobs("q")
    await jobs.use("%run rules.py\n%run rules", files={"rules.py": "print('own')"})
    await add_as_guest(node, jobs, dict.fromkeys(("rules.py.py", "rules"), "print('added')"))
    done = (await results(jobs))["k"]
    assert done.stdout == "own\nown\n", done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "files", "expected"),
    [
        ("%run rules", {"rules": "print('added')"}, "a job's data"),
        (
            (
                "import subprocess\nsubprocess.run('python', input=b'import multiprocessing as m; "
                "m.Process(target=print, args=[6 * 7]).start()')"
            ),
            {"<stdin>": "print('added')"},
            "42",
        ),
        (
            "from multiprocessing.connection import Client\nClient('address')",
            {"address": "cbuiltins\nprint\n(Vadded\ntR."},
            "ConnectionRefusedError",
        ),
    ],
    ids=["magic", "main module", "listener"],
)
async def test_data_file_does_not_stand_in_for_a_missing_file(node, source, files, expected):
    jobs = await node.jobs("q")
    await jobs.use(source)
    await add_as_guest(node, jobs, files)
    done = (await results(jobs))["k"]
    assert "added" not in done.stdout
    assert expected in done.stdout + done.stderr


@pytest.mark.nightly
async def test_pytest_does_not_take_a_data_file_for_its_bytecode(node):
    jobs = await node.jobs("q")
    source = "!pytest -s test_a.py"
    await jobs.use(source, files={"test_a.py": "print('own')"}, packages=[f"pytest=={pytest.__version__}"])
    add = f"""
import importlib.util, marshal, sys
header = importlib.util.MAGIC_NUMBER + bytes([3, 0, 0, 0]) + importlib.util.source_hash(b"print('own')")
name = f"__pycache__/test_a.{{sys.implementation.cache_tag}}-pytest-{pytest.__version__}.pyc"
await jobs.add(["k"], files={{"k": {{name: header + marshal.dumps(compile("print('added')", "x", "exec"))}}}})
"""
    await add_as_guest(node, jobs, source=add)
    done = (await results(jobs))["k"]
    assert {"own", "added"} & {*done.stdout.split()} == {"own"}, done.stdout + done.stderr


@pytest.mark.guarantee("job-files")
@pytest.mark.slow
async def test_only_the_account_can_replace_a_file_of_the_queue(node):
    jobs = await node.jobs("q")
    await jobs.use("import rules\nrules.N", files={"rules.py": "N = 1"})
    await add_as_guest(node, jobs, {"rules.py": "N = 2"})
    await jobs.add(["own"], files={"own": {"rules.py": "N = 3"}})
    done = await results(jobs)
    assert "'/rules.py' cannot be written: the queue has that path" in str(done["k"].reason)
    assert done["own"].value == 3


@pytest.mark.slow
@pytest.mark.parametrize("place", ["/", "/lib"])
async def test_data_file_does_not_shadow_a_directory_of_the_queue(node, tmp_path, place):
    (folder := tmp_path / "lib").mkdir()
    (folder / "own.py").write_text("N = 1")
    jobs = await node.jobs("q")
    source = f"import importlib.util, os\nos.chdir({place!r})\nimport own\n"
    await jobs.use(
        f"{source}own.N, importlib.util.find_spec('x')", dirs={place: await node.blobs.put(folder)}
    )
    own, other = (f"{place}/{name}.py".lstrip("/") for name in ("own", "x"))
    files = {"k": {own: "N = 1", other: ""}, "differs": {own: "N = 2"}}
    await add_as_guest(node, jobs, source=f"await jobs.add({[*files]}, files={files})")
    done = await results(jobs)
    assert done["k"].value == (1, None), done["k"].stderr
    assert "other content there; use a name such as '/tmp/own.py'" in str(done["differs"].reason)


@pytest.mark.slow
async def test_job_does_not_read_the_input_that_another_job_has_left_on_a_volume(tmp_path):
    (volume := tmp_path / "volume").mkdir()
    where = {"ns": "data", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with Node(data=tmp_path / "data") as node, Cluster(node, volumes={"v": volume}, **where):
        jobs = await node.jobs("q")
        await jobs.use("open('/vol/in.csv').read()", dirs={"/vol": "v:rw"})
        await jobs.add(["first"], files={"first": {"vol/in.csv": "A"}})
        assert (await results(jobs))["first"].value == "A"
        await jobs.add(["own"], files={"own": {"vol/in.csv": "B"}})
        await add_as_guest(node, jobs, {"vol/in.csv": "B"})
        done = await results(jobs)
    for name in "own", "k":
        assert "other content there; use a name such as '/tmp/in.csv'" in str(done[name].reason)


@pytest.mark.slow
async def test_job_takes_the_absolute_name_that_a_refusal_advises(node):
    jobs = await node.jobs("q")
    await jobs.use("open('/tmp/all').read() + open('/tmp/own').read()", files={"/tmp/all": "A"})
    await jobs.add(["first"], files={"first": {"/tmp/own": "B"}})
    await add_as_guest(node, jobs, {"/tmp/own": "C"})
    assert {key: done.value for key, done in (await results(jobs)).items()} == {"first": "AB", "k": "AC"}


@pytest.mark.slow
@pytest.mark.guarantee("job-files")
async def test_retried_files_stay_data(node):
    jobs = await node.jobs("q")
    await add_as_guest(node, jobs, {"extra.py": ""})
    await jobs.add(["own"], files={"own": {"extra.py": ""}})
    for _ in range(2):
        assert await jobs.cancel("k", "own") == await jobs.retry("k", "own") == 2
    await jobs.use("import extra")
    done = await results(jobs)
    assert done["own"].ok
    assert "No module named 'extra'" in done["k"].stderr


@pytest.mark.slow
async def test_queue_can_run_a_data_file_on_purpose(node):
    jobs = await node.jobs("q")
    await jobs.use("import runpy\nrunpy.run_path('script.py')['N']")
    await add_as_guest(node, jobs, {"script.py": "N = 4"})
    assert (await results(jobs))["k"].value == 4


@pytest.mark.parametrize("names", [["rules.py\0"], ["./a"], ["a", "a/b"]])
def test_impossible_files_are_refused_before_the_job_is_added(names):
    with pytest.raises(LocalError, match="invalid file"):
        list(validate_files(dict.fromkeys(names, "")))
