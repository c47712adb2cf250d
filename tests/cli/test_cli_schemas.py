"""`ww build` generates bindings from a project's schemas. `test_cli_rust_sdk.py` has the tests for Rust."""

import json
import shutil

import pytest
from ww_process import SRC

import wetware
from wetware.admin.command_error import CommandError
from wetware.capnp.errors import CompilerError
from wetware.capnp.loading import load
from wetware.toolchains.compilers import find_go
from wetware.toolchains.go_bindings import generate_go
from wetware.toolchains.schemas import INCLUDE, find_schemas, generate_python, generate_rust

POLYGLOT = SRC.parent / "tests" / "guests" / "polyglot"
POINT = "@0xd5b19c7a52d8f063;\nstruct Point { x @0 :Int32; }\n"


def generate(project, generator=generate_python):
    notes = []
    generator(project, find_schemas(project, []), notes.append)
    return notes


def test_bindings_follow_changes_of_the_schema(tmp_path):
    for name in ("Point", "Place"):
        (tmp_path / "a-b.capnp").write_text(POINT.replace("Point", name))
        assert generate(tmp_path) == []
        assert f"class {name}(" in (tmp_path / "a_b_capnp.py").read_text()


@pytest.mark.parametrize(("generator", "own"), [(generate_python, "a_capnp.py"), (generate_go, "a.capnp.go")])
def test_own_bindings_are_used_without_compiling_the_schema(tmp_path, generator, own):
    (tmp_path / "a.capnp").write_text('using Other = import "/elsewhere.capnp";')
    (tmp_path / own).write_text("mine")
    (note,) = generate(tmp_path, generator)
    assert "delete it to have it generated" in note
    assert (tmp_path / own).read_text() == "mine"


def test_invalid_schema_is_reported_with_its_line(tmp_path):
    (tmp_path / "a.capnp").write_text(POINT.replace("Int32", "Integer"))
    with pytest.raises(CompilerError, match=r"a\.capnp:2:.*Integer"):
        generate(tmp_path)


def test_schemas_with_the_same_module_name_are_rejected(tmp_path):
    for name in ("a-b.capnp", "a_b.capnp"):
        (tmp_path / name).write_text(POINT)
    with pytest.raises(CommandError, match="would both become a_b_capnp"):
        generate(tmp_path)


def test_folder_without_schemas_is_rejected(tmp_path):
    with pytest.raises(CommandError, match="there is no schema at"):
        find_schemas(tmp_path, [tmp_path])


def test_bindings_are_not_written_through_a_link(tmp_path):
    (tmp_path / "a.capnp").write_text(POINT)
    (tmp_path / "a_capnp.py").symlink_to("other")
    with pytest.raises(CommandError, match="symbolic link"):
        generate(tmp_path)
    assert not (tmp_path / "other").exists()


def test_rust_bindings_disappear_with_their_schema(tmp_path):
    (tmp_path / "Cargo.toml").write_text('[dependencies]\nww = { path = "ww" }\n')
    (tmp_path / "a.capnp").write_text(POINT)
    generate(tmp_path, generate_rust)
    assert b"Point" in (tmp_path / ".ww-schemas").read_bytes()
    (tmp_path / "a.capnp").unlink()
    generate(tmp_path, generate_rust)
    assert (tmp_path / ".ww-schemas").read_bytes() == b""


@pytest.mark.slow
@pytest.mark.parametrize(("program", "exit_code"), [("print(1)", 0), ("import a_capnp", 1)])
def test_invalid_schema_fails_the_build_only_if_it_is_imported(ww, tmp_path, program, exit_code):
    (tmp_path / "a.capnp").write_text(POINT.replace("Int32", "Integer"))
    (tmp_path / "__main__.py").write_text(program)
    built = ww("build", cwd=tmp_path)
    assert built.returncode == exit_code
    assert b"a.capnp:2:" in built.stderr


@pytest.mark.slow
def test_python_program_builds_reproducibly_and_imports_its_bindings(ww, tmp_path):
    cids = set()
    for place in (tmp_path / "a", tmp_path / "b"):
        shutil.copytree(POLYGLOT / "schema", place / "schema")
        (place / "__main__.py").write_text(
            "from item_capnp import Item\nfrom work_capnp import Worker\n"
            "print(Worker.DoubleParams.new(item=Item.new(number=7)).item.number)\n"
        )
        built = ww("build", "--json", place, cwd=tmp_path)
        assert built.returncode == 0, built.stderr
        cids.add(json.loads(built.stdout)["cid"])
    assert len(cids) == 1
    done = ww("run", tmp_path / "a.pyz", timeout=900)
    assert done.stdout == b"7\n", done.stderr


@pytest.mark.nightly
@pytest.mark.skipif(find_go() is None, reason="no Go compiler")
async def test_go_program_provides_an_interface_of_a_shared_schema(ww, tmp_path):
    project = tmp_path / "worker"
    assert ww("new", "go", project).returncode == 0
    shutil.copy(POLYGLOT / "main.go", project)
    built = ww("build", "--schema", POLYGLOT / "schema", cwd=project, timeout=900)
    assert built.returncode == 0, built.stderr.decode()
    schema = load(POLYGLOT / "schema" / "work.capnp", imports=[INCLUDE])
    async with wetware.Node() as node:
        process = await node.spawn(project / "worker.wasm")
        worker = await process.capability(schema.Worker)
        assert (await worker.double(item={"number": 21})).number == 42
