"""The compiled modules follow the rules for compilation. `make.py compiled` runs the nightly tests."""

import ast
import os
import re
import runpy
import subprocess
import sys
from pathlib import Path
from unittest import mock

import pytest

ROOT = Path(__file__).parent.parent
sys.path.insert(0, str(ROOT / "build_hooks"))
import compiled_modules  # noqa: E402
from compiled_modules import MODULES  # noqa: E402


def classes(module):
    tree = ast.parse((ROOT / "src" / "wetware" / module).read_text())
    return [node for node in ast.walk(tree) if isinstance(node, ast.ClassDef)]


def test_listed_modules_exist_and_are_unique():
    assert len(set(MODULES)) == len(MODULES)
    assert [module for module in MODULES if not (ROOT / "src" / "wetware" / module).is_file()] == []


def test_every_package_with_compiled_modules_is_tested_with_them():
    tested = runpy.run_path(str(ROOT / "make.py"))["COMPILED_TESTS"]
    assert {module.partition("/")[0] for module in MODULES} <= set(tested)


@pytest.mark.slow
@pytest.mark.parametrize("module", MODULES)
def test_compiled_dataclasses_are_marked_so_that_they_can_be_pickled(module):
    """Native classes are picklable only if marked, and frozen ones never. Both failures are silent."""
    for node in classes(module):
        marks = [ast.unparse(decorator) for decorator in node.decorator_list]
        if any(mark.startswith("dataclass") for mark in marks):
            frozen = any("frozen=True" in mark for mark in marks)
            needed = "mypyc_attr(native_class=False)" if frozen else "mypyc_attr(serializable=True)"
            assert needed in marks, f"{module}: {node.name} needs @{needed}"
            if any("slots=True" in mark for mark in marks):  # Python 3.14 could not import it
                assert "@property" not in ast.unparse(node), f"{module}: {node.name} cannot have slots"
        elif any("serializable" in mark for mark in marks):
            assert any("allow_interpreted_subclasses" in mark for mark in marks), (
                f"{module}: {node.name} would be made without a call of __init__"
            )


@pytest.mark.slow
def test_compiled_base_classes_of_uncompiled_classes_allow_interpreted_subclasses():
    """Otherwise creating an instance of the subclass raises `TypeError`, but only in a compiled build."""
    sealed = {
        (f"wetware.{module.removesuffix('.py').replace('/', '.')}", node.name)
        for module in MODULES
        for node in classes(module)
        if not re.search(
            r"allow_interpreted_subclasses=True|native_class=False|\bProtocol\b",
            " ".join(map(ast.unparse, [*node.decorator_list, *node.bases])),
        )
    }
    source, subclasses = ROOT / "src" / "wetware", []
    for path in source.rglob("*.py"):
        if path.relative_to(source).as_posix() not in MODULES:
            text = path.read_text()
            bases = set(re.findall(r"\w+", " ".join(re.findall(r"(?m)^ *class \w+\(([^)]*)", text))))
            subclasses += [
                f"{path.name}: {name}"
                for module, name in sealed
                if name in bases and f"from {module} import" in text
            ]
    assert subclasses == []


def test_build_is_kept_only_if_it_was_finished_and_its_sources_are_unchanged(tmp_path, monkeypatch):
    (source := tmp_path / "wetware" / "errors.py").parent.mkdir()
    monkeypatch.setattr(compiled_modules, "SOURCES", tmp_path)
    monkeypatch.setattr(compiled_modules, "build", build := mock.Mock(return_value=[]))

    def is_built(text, *more):
        source.write_text(text)
        build.reset_mock()
        compiled_modules.main(["--unless-current", str(tmp_path), *more])
        return build.called

    assert [is_built("a"), is_built("a"), is_built("b"), is_built("b", "3")] == [True, False, True, True]
    build.side_effect = SystemExit
    with pytest.raises(SystemExit):
        is_built("c")
    build.side_effect = None
    assert is_built("b", "3")


@pytest.fixture(scope="module")
def package():
    """Provide a copy of the package with its compiled modules."""
    target = ROOT / "build" / "compiled"
    made = subprocess.run(
        [sys.executable, str(ROOT / "build_hooks/compiled_modules.py"), "--unless-current", str(target)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert made.returncode == 0, made.stderr + made.stdout
    return target


@pytest.mark.nightly
def test_importing_from_the_compiled_build_loads_native_modules_instead_of_python_source(package):
    names = [f"wetware.{module.removesuffix('.py').replace('/', '.')}" for module in MODULES]
    program = f"""if True:
        import importlib
        found = [importlib.import_module(name).__file__ for name in {names!r}]
        print([name for name in found if name.endswith(".py")])"""
    environment = os.environ | {"PYTHONPATH": str(package)}
    shown = subprocess.check_output([sys.executable, "-c", program], env=environment, text=True)
    assert shown == "[]\n"


@pytest.mark.nightly
def test_mypyc_does_not_infer_that_any_attribute_is_always_none(package):
    """Rule 4 of `compiled_modules`: if it is broken, an error path itself fails with a `TypeError`."""
    files = list(package.glob("c/wetware/__native__compiled*.c"))
    assert len(files) == 2
    text = "".join(re.sub(r"(?m)^ +", "", code.read_text()) for code in files)
    taken = r"->_(\w+);\nif \(unlikely\((\w+) != Py_None\)\) \{\nCPy_TypeError\(\"None\".*\n.*\n.*\n.*\n(.*)"
    assert re.findall(taken, text) == []


@pytest.mark.nightly
def test_weak_references_are_cleared_with_their_objects(package):
    """Rule 6 of `compiled_modules`, for each way in which an object can be freed."""
    program = """if True:
        import gc, weakref
        from wetware.capnp.rpc.core.capability import Answer, BrokenCap
        told = []
        cap, ring = BrokenCap(ValueError()), BrokenCap(ValueError())
        ring.error.args = (ring,)
        refs = [weakref.ref(one, told.append) for one in (cap, ring)]
        known = weakref.WeakSet([cap, ring])
        assert [ref() for ref in refs] == [cap, ring] and len(known) == 2
        del cap
        assert refs[0]() is None and len(known) == 1
        gc.collect()
        assert refs[1]() is ring
        del ring
        gc.collect()
        assert refs[1]() is None and len(known) == 0
        assert told == refs
        held = Answer()
        at_exit = weakref.ref(held, print)"""
    done = subprocess.run(
        [sys.executable, "-c", program],
        env=os.environ | {"PYTHONPATH": str(package)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
