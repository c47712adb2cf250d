"""Rust: toolchain selection, errors for a missing toolchain, and a `ww new` project from build to run."""

import json
import os
import subprocess
import sys

import pytest
from ww_process import SRC

from wetware.admin.command_error import CommandError
from wetware.cli.build import find_source
from wetware.cli.new import new
from wetware.toolchains import rust as rust_toolchain
from wetware.toolchains.rust import compile_rust, find_rust, rust_install_hint


@pytest.fixture
def compilers(tmp_path, monkeypatch):
    """Create toolchain folders with these targets. The first is on PATH, and the second is the system's."""

    def install(*targets, cargo=""):
        folders = []
        for number, own in enumerate(targets):
            folder = tmp_path / f"bin{number}"
            folder.mkdir()
            folders.append(folder)
            library = folder / "lib"
            library.mkdir()
            (library / "libstd-1.rlib").write_text("")
            rustc = (
                f"target = sys.argv[-1]\nif target in {own!r}: print({str(library)!r})\n"
                "else: print('/not/installed')\n"
            )
            for name, program in (("rustc", rustc), ("cargo", cargo)):
                path = folder / name
                path.write_text(f"#!{sys.executable}\nimport json, os, sys\n{program}")
                path.chmod(0o755)
        monkeypatch.setenv("PATH", str(folders[0]) if folders else str(tmp_path))
        monkeypatch.setattr(
            rust_toolchain, "_SYSTEM_BIN", str(folders[1]) if len(folders) > 1 else str(tmp_path)
        )
        return folders

    return install


@pytest.mark.slow
@pytest.mark.parametrize(
    ("targets", "taken"),
    [
        ([["wasm32-wasip1"]], (0, "wasm32-wasip1")),
        ([["wasm32-wasi"]], None),
        ([[], ["wasm32-wasip1"]], (1, "wasm32-wasip1")),
        ([["wasm32-wasip1"], ["wasm32-wasip1"]], (0, "wasm32-wasip1")),
        ([[], []], None),
        ([], None),
    ],
)
def test_toolchain_with_a_wasi_target_is_selected(compilers, targets, taken):
    folders = compilers(*targets)
    found = find_rust()
    if taken is None:
        assert found is None
    else:
        assert (found.cargo, found.target) == (str(folders[taken[0]] / "cargo"), taken[1])


def test_missing_toolchain_or_target_has_an_install_hint(compilers, tmp_path):
    compilers()
    assert "rustup target add wasm32-wasip1" in rust_install_hint()
    with pytest.raises(CommandError, match="no Rust compiler on this machine") as told:
        compile_rust(None, tmp_path, tmp_path / "x.wasm")
    assert told.value.hint == rust_install_hint()
    compilers([])
    with pytest.raises(CommandError, match="has no target for WASI"):
        compile_rust(None, tmp_path, tmp_path / "x.wasm")
    rustup = tmp_path / "bin0" / "rustup"
    rustup.write_text("")
    rustup.chmod(0o755)
    assert rust_install_hint() == "rustup target add wasm32-wasip1"


CARGO = """
names = {names!r}
if "--message-format=json" in sys.argv:
    for name in names:
        path = name + ".wasm"
        open(path, "w").write(os.environ["CARGO_BUILD_RUSTFLAGS"])
        made = {{"target": {{"kind": ["bin"], "name": name}}, "filenames": [os.path.abspath(path)]}}
        print(json.dumps({{"reason": "compiler-artifact", **made}}))
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("home", "flags"),
    [("/home/ada/.cargo", "-g --remap-path-prefix=/home/ada/.cargo=cargo"), ("/home/ada b/.cargo", "-g")],
)
def test_build_uses_the_artifact_that_cargo_reports(compilers, tmp_path, monkeypatch, home, flags):
    compilers(["wasm32-wasip1"], cargo=CARGO.format(names=["prog"]))
    monkeypatch.setenv("CARGO_HOME", home)
    monkeypatch.setenv("CARGO_BUILD_RUSTFLAGS", "-g")
    compile_rust(None, tmp_path, tmp_path / "out")
    assert (tmp_path / "out").read_text() == flags


@pytest.mark.slow
@pytest.mark.parametrize(("names", "says"), [([], "has no program"), (["b", "a"], "has 2 programs: a, b")])
def test_build_requires_exactly_one_binary(compilers, tmp_path, names, says):
    compilers(["wasm32-wasip1"], cargo=CARGO.format(names=names))
    with pytest.raises(CommandError, match=says) as told:
        compile_rust(None, tmp_path, tmp_path / "out")
    assert told.value.exit_code == 126


@pytest.mark.slow
@pytest.mark.parametrize(
    ("says", "hint"),
    [
        ("error: failed to download from the registry", "try again when its registry is reachable"),
        ("error: linker `rust-lld` not found", "apt install lld"),
        ("error: expected one of", ""),
    ],
)
def test_known_cargo_errors_get_a_hint(compilers, tmp_path, says, hint):
    compilers(["wasm32-wasip1"], cargo=f"sys.exit({says!r})")
    with pytest.raises(CommandError, match=says) as told:
        compile_rust(None, tmp_path, tmp_path / "out")
    assert hint in told.value.hint
    assert bool(hint) == bool(told.value.hint)


def test_python_entry_point_takes_precedence_over_cargo_toml(tmp_path):
    (tmp_path / "Cargo.toml").write_text("")
    assert find_source(tmp_path).language == "rust"
    (tmp_path / "__main__.py").write_text("")
    assert find_source(tmp_path).language == "python"


@pytest.mark.slow
def test_ww_new_creates_a_rust_project(ww, tmp_path):
    made = json.loads(ww("new", "--json", "--no-sdk", "rust", tmp_path / "3 d").stdout)
    assert set(made["files"]) == {
        "Cargo.toml",
        "README.md",
        "src/main.rs",
        ".cargo/config.toml",
        ".gitignore",
    }
    assert 'name = "program-3-d"' in (tmp_path / "3 d" / "Cargo.toml").read_text()
    assert len((tmp_path / "3 d" / "README.md").read_text().splitlines()) == 3
    assert "cargo test" in made["steps"]
    assert not any("--grant" in step for step in made["steps"])
    for path in made["files"]:
        assert "@" not in (tmp_path / "3 d" / path).read_text()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("version", "sdk", "included"), [("1.63", None, False), ("1.63", True, True), ("1.100", None, True)]
)
def test_ww_new_includes_the_sdk_if_rust_can_build_it(compilers, tmp_path, version, sdk, included):
    (tools,) = compilers(["wasm32-wasip1"])
    with (tools / "rustc").open("a") as rustc:
        rustc.write(f"if target == '--version': print('rustc {version}.0')\n")
    made = new.callback(language="rust", directory=str(tmp_path / "new"), sdk=sdk)
    assert ("ww/schema/core.capnp" in made.files) == included
    assert ("too old" in made.warning) == (version == "1.63")


@pytest.mark.slow
def test_rust_project_builds_reproducibly_and_runs(ww, tmp_path):
    rust = find_rust()
    if rust is None:
        pytest.skip(f"no Rust compiler with a target for WASI: {rust_install_hint()}")
    cids = set()
    for place in ("a", "b"):
        (tmp_path / place).mkdir()
        assert ww("new", "--no-sdk", "rust", "first", cwd=tmp_path / place).returncode == 0
        built = ww("build", "--json", cwd=tmp_path / place / "first")
        assert built.returncode == 0, built.stderr
        cids.add(json.loads(built.stdout)["cid"])
    assert len(cids) == 1, "the same sources give the same bytes wherever they lie"
    project = tmp_path / "b" / "first"
    assert ww("run", "first.wasm", "Ada", cwd=project).stdout == b"hello, Ada\n"
    done = ww("run", "--stdin", "first.wasm", "-", cwd=project, input=b"Ada\nGrace\n")
    assert done.stdout == b"hello, Ada and Grace\n"
    (tmp_path / "ww").write_text(f"#!{sys.executable} -P\nfrom wetware.cli.main import main\nmain()\n")
    (tmp_path / "ww").chmod(0o755)
    for target in ([], ["--target", rust.target]):
        tested = subprocess.run(
            [rust.cargo, "test", *target],
            cwd=project,
            env={
                **os.environ,
                "RUSTC": rust.rustc,
                "PATH": os.pathsep.join([str(tmp_path), os.environ["PATH"]]),
                "PYTHONPATH": str(SRC),
            },
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
        )
        assert tested.returncode == 0, tested.stderr
        assert "2 passed" in tested.stdout
    (tmp_path / "one.rs").write_text('fn main() { println!("one file"); }\n')
    assert ww("build", "one.rs", cwd=tmp_path).returncode == 0
    assert ww("run", "one.wasm", cwd=tmp_path).stdout == b"one file\n"
