"""A process can access only the directories, environment and arguments that it was given."""

import os
import socket

import pytest
from isolated_node import BOTH_WAYS, NODES
from node_guests import guest, idle, responsive
from open_files import descriptors_below
from without_landlock import NodeWithoutLandlock

from wetware import Node
from wetware.errors import LocalError
from wetware.node import Dir, Limits
from wetware.process.reasons import Exited, Limit
from wetware.wasm.common import abi


@pytest.fixture(params=[*BOTH_WAYS, pytest.param("helper", marks=pytest.mark.slow)])
async def node(request, shared_node):
    """Provide a node for each way in which a process can use its directories."""
    async with shared_node((NODES | {"helper": NodeWithoutLandlock})[request.param], runners=2) as node:
        yield node


@pytest.fixture
def files(node, c_program):
    """Run the C program `files` with directories, and return its exit code and output."""

    async def run(*args, dirs=(), **options):
        process = await node.spawn(c_program("files"), args=args, dirs=dirs, stdout="capture", **options)
        reason = await process.monitor()
        said = await process.stdout.read()
        return (reason.code if isinstance(reason, Exited) else reason), said.decode()

    return run


@pytest.fixture
def shared(tmp_path):
    """Provide a directory with a file to grant, next to a secret that is not granted."""
    directory = tmp_path / "shared"
    directory.mkdir()
    (directory / "file").write_text("content")
    (tmp_path / "secret").write_text("secret")
    return directory


# --- nothing by default ---


@pytest.mark.guarantee("files")
@pytest.mark.parametrize(
    "path", ["/etc/passwd", "etc/passwd", ".", "/", "..", "/dev/null", "/proc/self/environ"]
)
async def test_no_file_system_by_default(files, path):
    code, said = await files("read", path)
    assert code == 1
    assert "root:" not in said


@pytest.mark.slow
@pytest.mark.parametrize("node", BOTH_WAYS, indirect=True)
async def test_file_calls_without_directories_return_ebadf(node):
    """A process without directories calls every WASI file function on descriptors that it lacks."""
    for name, kinds in abi.SIGNATURES.items():
        if not name.startswith(("fd_", "path_", "sock_")):
            continue
        for fd in (0, 1, 3, 4, 2**31, 2**32 - 1):
            zeros = " ".join(f"({'i32' if kind == 'i' else 'i64'}.const 0)" for kind in kinds[1:])
            program = guest(f"(call $proc_exit (call ${name} (i32.const {fd}) {zeros}))", name, "proc_exit")
            process = await node.spawn(program, stdout="null", channel="none")
            reason = await process.monitor()
            assert isinstance(reason, Exited), (name, fd, reason)
            assert fd < 3 or reason.code == abi.EBADF, (name, fd, reason)


@pytest.mark.guarantee("environment-and-network")
async def test_host_environment_is_not_inherited(node, c_program, monkeypatch):
    monkeypatch.setenv("SECRET", "of this program")
    process = await node.spawn(c_program("env_args"), name="me", stdout="capture")
    assert await process.wait() == 0
    assert await process.stdout.read() == b"arg 0: me\n"


async def test_socket_calls_fail_without_a_channel(node):
    for name in ("sock_accept", "sock_recv", "sock_send", "sock_shutdown"):
        zeros = "(i32.const 0) " * (len(abi.SIGNATURES[name]) - 1)
        for fd in (0, 3):
            program = guest(f"(call $proc_exit (call ${name} (i32.const {fd}) {zeros}))", name, "proc_exit")
            process = await node.spawn(program, channel="none")
            assert (await process.monitor()).code in (abi.EBADF, abi.ENOTSOCK, abi.EINVAL)


# --- arguments and environment ---

ODD = [
    "",
    " ",
    "two words",
    "ünïcödé ✓ 🦊",
    "a=b",
    "--",
    "-x",
    "'\"\\",
    "tab\tand\nline",
    "\x01\x7f",
    "x" * 10_000,
]


async def test_guest_receives_its_arguments_unchanged(node, c_program):
    process = await node.spawn(c_program("env_args"), name="", args=ODD, stdout="capture")
    assert await process.wait() == 0
    expected = "".join(f"arg {i}: {text}\n" for i, text in enumerate(["", *ODD]))
    assert (await process.stdout.read()).decode() == expected


async def test_guest_receives_its_environment_variables_unchanged(node, c_program):
    env = {f"NAME{i}": value for i, value in enumerate(ODD)} | {
        "ünï": "côdé",
        "lower": "case",
        "X Y": "space",
    }
    process = await node.spawn(c_program("env_args"), name="me", env=env, stdout="capture")
    assert await process.wait() == 0
    said = (await process.stdout.read()).decode()
    assert said == "arg 0: me\n" + "".join(f"env {name}={value}\n" for name, value in env.items())


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        {"args": ["nul\0inside"]},
        {"args": ["\ud800"]},
        {"name": "nul\0inside"},
        {"env": {"A": "nul\0inside"}},
        {"env": {"nul\0inside": "a"}},
        {"env": {"": "no name"}},
        {"env": {"A=B": "ambiguous"}},
        {"env": {"A": "\udfff"}},
        {"args": "one string"},
    ],
)
async def test_values_that_wasi_cannot_represent_are_refused(node, c_program, options):
    with pytest.raises(LocalError) as caught:
        await node.spawn(c_program("env_args"), stdout="null", **options)
    assert "\n" not in str(caught.value)
    assert node.ps() == []


async def test_megabyte_of_arguments_is_passed(node, c_program):
    args = ["x" * 1000] * 1000
    process = await node.spawn(c_program("env_args"), args=args, stdout="capture")
    assert await process.wait() == 0
    assert (await process.stdout.read()).count(b"x") == 1_000_000 - process.stdout.dropped


# --- directories ---


async def test_granted_directory_is_readable(files, shared):
    dirs = [Dir(shared, "/data")]
    assert await files("read", "/data/file", dirs=dirs) == (0, "content")
    assert await files("list", "/data", dirs=dirs) == (0, "file\n")
    assert await files("stat", "/data/file", dirs=dirs) == (0, "file 7\n")
    assert await files("stat", "/data", dirs=dirs) == (0, "dir\n")


async def test_guest_path_defaults_to_the_host_path(files, shared):
    assert await files("read", f"{shared}/file", dirs=[Dir(shared)]) == (0, "content")


@pytest.mark.guarantee("files")
@pytest.mark.parametrize(
    "command",
    [
        ("write", "/data/new", "x"),
        ("write", "/data/file", "x"),
        ("append", "/data/file", "x"),
        ("mkdir", "/data/new"),
        ("remove", "/data/file"),
        ("rename", "/data/file", "/data/new"),
        ("symlink", "/data/new", "file"),
    ],
)
async def test_read_only_directory_cannot_be_modified(files, shared, command):
    code, said = await files(*command, dirs=[Dir(shared, "/data")])
    assert (code, said[:5]) == (1, "error")
    assert [path.name for path in shared.iterdir()] == ["file"]
    assert (shared / "file").read_text() == "content"


async def test_writable_directory_can_be_modified(files, shared):
    dirs = [Dir(shared, "/data", writable=True)]
    assert await files("write", "/data/new", "text", dirs=dirs) == (0, "wrote 4\n")
    assert await files("append", "/data/new", "more", dirs=dirs) == (0, "wrote 4\n")
    assert (shared / "new").read_text() == "textmore"
    assert await files("mkdir", "/data/sub", dirs=dirs) == (0, "")
    assert await files("rename", "/data/new", "/data/sub/new", dirs=dirs) == (0, "")
    assert await files("symlink", "/data/link", "sub/new", dirs=dirs) == (0, "")
    assert await files("read", "/data/link", dirs=dirs) == (0, "textmore")
    assert await files("remove", "/data/file", dirs=dirs) == (0, "")
    assert sorted(path.name for path in shared.iterdir()) == ["link", "sub"]


ESCAPES = [
    "/data/../secret",
    "/data/./../secret",
    "/data/sub/../../secret",
    "/data/../shared/../secret",
    "/data//..//secret",
    "/../secret",
    "../secret",
    "/data/up/secret",
    "/data/absolute",
    "/data/relative",
    "/data/loop",
    "/data/chain",
]


@pytest.mark.guarantee("files")
@pytest.mark.parametrize("path", ESCAPES)
@pytest.mark.parametrize("writable", [False, True])
async def test_paths_outside_the_directory_are_inaccessible(files, shared, path, writable):
    (shared / "sub").mkdir()
    (shared / "up").symlink_to("..")
    (shared / "absolute").symlink_to(shared.parent / "secret")
    (shared / "relative").symlink_to("../secret")
    (shared / "loop").symlink_to("loop")
    (shared / "chain").symlink_to("sub/../up/secret")
    dirs = [Dir(shared, "/data", writable=writable)]
    for command in (("read", path), ("stat", path), ("write", path, "x"), ("list", path)):
        code, said = await files(*command, dirs=dirs)
        assert code == 1, command
        assert "secret" not in said
    assert (shared.parent / "secret").read_text() == "secret"


async def test_escaping_links_cannot_be_created(files, shared):
    dirs = [Dir(shared, "/data", writable=True)]
    code, _ = await files("symlink", "/data/out", "/etc/passwd", dirs=dirs)
    assert code == 1
    await files("symlink", "/data/up", "../secret", dirs=dirs)
    code, said = await files("read", "/data/up", dirs=dirs)
    assert (code, "secret" in said) == (1, False)
    code, _ = await files("rename", "/data/file", "/data/../moved", dirs=dirs)
    assert code == 1
    assert not (shared.parent / "moved").exists()


@pytest.mark.slow
async def test_guest_can_delete_every_file_of_a_directory_while_listing_it(files, shared):
    for number in range(1500):
        (shared / f"file-with-a-name-{number}").touch()
    assert await files("list", "/data", dirs=[Dir(shared, "/data")]) == (
        0,
        "".join(f"{name}\n" for name in sorted(path.name for path in shared.iterdir())),
    )
    assert await files("empty", "/data", dirs=[Dir(shared, "/data", writable=True)]) == (0, "removed 1501\n")
    assert not list(shared.iterdir())


async def test_each_granted_directory_has_its_own_files_and_permissions(files, tmp_path):
    for name in ("one", "two"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "file").write_text(name)
    dirs = [Dir(tmp_path / "one", "/one"), Dir(tmp_path / "two", "/two", writable=True)]
    assert await files("read", "/one/file", dirs=dirs) == (0, "one")
    assert await files("read", "/two/file", dirs=dirs) == (0, "two")
    assert (await files("write", "/one/new", "x", dirs=dirs))[0] == 1
    assert (await files("write", "/two/new", "x", dirs=dirs))[0] == 0
    assert (await files("read", "/one/../two/file", dirs=dirs))[0] in (0, 1)
    assert (await files("read", "/three/file", dirs=dirs))[0] == 1


@pytest.mark.guarantee("files")
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["fifo", "socket", "fifo behind a link"])
async def test_special_file_is_refused_without_hanging(files, shared, kind, monkeypatch):
    path = shared / "odd"
    if kind == "socket":
        listener = socket.socket(socket.AF_UNIX)
        monkeypatch.chdir(shared)  # socket paths have a short length limit
        listener.bind("odd")
        listener.close()
    else:
        os.mkfifo(path)
    name = "odd"
    if "link" in kind:
        (shared / "link").symlink_to("odd")
        name = "link"
    dirs = [Dir(shared, "/data", writable=True)]
    for command in (
        ("read", f"/data/{name}"),
        ("write", f"/data/{name}", "x"),
        ("append", f"/data/{name}", "x"),
    ):
        code, said = await files(*command, dirs=dirs)
        assert (code, said[:5]) == (1, "error")
    await responsive()


async def test_device_files_in_a_granted_directory_cannot_be_read(files):
    for name in ("zero", "null", "tty", "full"):
        code, said = await files("read", f"/dev/{name}", dirs=[Dir("/dev", "/dev")])
        assert (code, said[:5]) == (1, "error")


async def test_stdio_works_when_directories_are_granted(node, c_program, shared):
    process = await node.spawn(
        c_program("cat"), stdin=b"through", dirs=[Dir(shared, "/data")], stdout="capture"
    )
    assert await process.wait() == 0
    assert await process.stdout.read() == b"through"


@pytest.mark.slow
async def test_go_program_can_read_and_write_files_in_a_granted_directory(node, go_program, shared):
    process = await node.spawn(
        go_program("files"),
        args=["/data"],
        dirs=[Dir(shared, "/data", writable=True)],
        stdout="capture",
        stderr="capture",
        limits=Limits(memory=1 << 30),
    )
    code = await process.wait()
    assert code == 0, (await process.stdout.read(), await process.stderr.read())


# --- descriptors ---


async def test_number_of_open_descriptors_is_limited(files, shared):
    dirs = [Dir(shared, "/data")]
    limits = Limits(descriptors=10)  # the three standard streams, the directory, and six more
    assert await files("open", "/data/file", "6", dirs=dirs, limits=limits) == (0, "opened 6\n")
    reason, said = await files("open", "/data/file", "7", dirs=dirs, limits=limits)
    assert isinstance(reason, Limit)
    assert (reason.which, reason.allowed) == ("descriptors", 10)
    assert said.startswith("opened 6\n")


@pytest.mark.slow
@pytest.mark.parametrize("descriptors", [0, 3, 4, 2**31, 2**40])
async def test_opening_a_file_succeeds_only_if_the_descriptor_limit_is_high_enough(
    files, shared, descriptors
):
    reason, _ = await files(
        "read", "/data/file", dirs=[Dir(shared, "/data")], limits=Limits(descriptors=descriptors)
    )
    if descriptors > 4:
        assert reason == 0
    else:
        assert reason.which == "descriptors"


@pytest.mark.slow
async def test_host_descriptors_do_not_leak(node, files, shared):
    dirs = [Dir(shared, "/data", writable=True)]
    await files("open", "/data/file", "20", dirs=dirs)
    await idle(node)
    before = descriptors_below(shared)
    for _ in range(20):
        await files("open", "/data/file", "20", dirs=dirs)
    assert descriptors_below(shared) <= before + 1


# --- what can be granted ---


async def test_only_directories_can_be_granted(tmp_path):
    (tmp_path / "file").touch()
    os.mkfifo(tmp_path / "fifo")
    for path in ("file", "fifo", "absent", "nul\0inside"):
        with pytest.raises(LocalError):
            Dir(tmp_path / path)
    with pytest.raises(LocalError):
        Dir(tmp_path, "nul\0inside")
    with pytest.raises(LocalError):
        Dir(tmp_path, "\ud800")


async def test_non_unicode_path_cannot_be_granted(tmp_path):
    odd = tmp_path / os.fsdecode(b"\xff")
    odd.mkdir()
    with pytest.raises(LocalError, match=r"Unicode"):
        Dir(odd, "/data")


async def test_spawn_fails_if_a_granted_directory_has_been_deleted(node, c_program, tmp_path):
    (tmp_path / "gone").mkdir()
    grant = Dir(tmp_path / "gone", "/data")
    (tmp_path / "gone").rmdir()
    with pytest.raises(LocalError, match=r"gone"):
        await node.spawn(c_program("files"), args=["list", "/data"], dirs=[grant])
    assert node.ps() == []


async def test_directory_that_the_engine_cannot_open_ends_only_that_process(files, shared, monkeypatch):
    grant = Dir(shared, "/data")
    monkeypatch.setattr(
        "wetware.wasm.runtime.wasi_setup.open_without_links", lambda path: os.open(path / "file", os.O_PATH)
    )
    reason, _ = await files("list", "/data", dirs=[grant])
    assert reason.kind == "trapped"
    # A worker fails earlier, when it makes the Landlock rule for the directory.
    assert "/data cannot be opened" in str(reason) or "Not a directory" in str(reason)
    monkeypatch.undo()
    assert await files("list", "/data", dirs=[grant]) == (0, "file\n")


@pytest.mark.guarantee("files")
async def test_native_code_cache_cannot_be_granted(tmp_path, c_program):
    cache = tmp_path / "cache"
    async with Node(runners=1, cache_dir=cache) as node:
        program = await node.load(c_program("files"))
        for path in (tmp_path, cache):
            with pytest.raises(LocalError, match=r"compilation cache"):
                await node.spawn(program, args=["list", "/x"], dirs=[Dir(path, "/x", writable=True)])


@pytest.mark.slow
async def test_many_processes_with_granted_directories_can_start_concurrently(node, c_program, shared):
    """Each process must get all its host functions, even when several threads start them at once."""
    program = await node.load(c_program("files"))
    dirs = [Dir(shared, "/data")]
    crowd = [
        await node.spawn(program, args=["read", "/data/file"], dirs=dirs, stdout="capture") for _ in range(50)
    ]
    for process in crowd:
        assert await process.wait() == 0
        assert await process.stdout.read() == b"content"
