"""The builder of sandbox wheels in native/builder/."""

import base64
import csv
import hashlib
import io
import os
import tarfile
import zipfile

import pytest
from builder import download as downloads
from builder.recipe import Source, read_recipe, read_recipes, with_dependencies
from builder.source_tree import update_source
from builder.steps import build, wheels_of
from builder.system import BuildError
from builder.wheel_file import write_wheel
from builder.workspace import Tree, Workspace

HEAD = 'kind = "sources"\nversion = "1"\nlicenses = ["LICENSE"]\n'
SOURCE = '[[source]]\npypi = "a-1.tar.gz"\n'
PATCH = "Why.\n\n--- a/one.c\n+++ b/one.c\n@@ -1 +1 @@\n-{}\n+patched\n"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def archive(workspace, name, files):
    """Put a source archive into the downloads, and return its `[[source]]` table."""
    path = workspace.root / "downloads" / f"{name}-1.tar.gz"
    path.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(path, "w:gz") as tar:
        tar.add(write(workspace.root.parent / "archives" / name, files), f"{name}-1")
    return f'[[source]]\npypi = "{path.name}"\nsha256 = "{hashlib.sha256(path.read_bytes()).hexdigest()}"\n'


@pytest.fixture
def workspace(tmp_path):
    return Workspace(tmp_path / "build", tmp_path / "wheels")


def test_the_repositorys_recipes_are_valid_and_pinned():
    recipes = read_recipes()
    assert len(with_dependencies(recipes, recipes)) == len(recipes) > 0
    sources = [source for recipe in recipes.values() for source in recipe.source if not source.local]
    assert [source.file_name for source in sources if len(source.sha256) != 64] == []


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f"{HEAD}flag = []\n{SOURCE}", "unknown key flag; the keys are kind, "),
        (f'{HEAD}flags = "-O2"\n{SOURCE}', "flags must be of type list, not '-O2'"),
        (f'{HEAD}{SOURCE}[[library]]\nname = "z"', "the key library.sources is missing"),
        (f'{HEAD}{SOURCE}debian = "b"', "exactly one of the keys pypi, debian and local"),
        (f'{HEAD}{SOURCE}[[module]]\nname = "a"\nsources = []', "group is missing"),
        (f'kind = "meson"\nversion = "1"\n{SOURCE}', "licenses is missing"),
        (HEAD.replace("sources", "cmake") + SOURCE, "unknown kind 'cmake'"),
        (f'{HEAD}{SOURCE}[[program]]\nname = "a"\nsources = []', "a program requires kind"),
        ("kind = ", "recipe.toml: Invalid value"),
    ],
)
def test_an_invalid_recipe_is_rejected_with_the_reason(tmp_path, text, message):
    with pytest.raises(BuildError, match=message):
        read_recipe(write(tmp_path, {"recipe.toml": text}))


def test_recipes_are_ordered_after_their_dependencies_and_dependency_cycles_are_rejected(tmp_path):
    needs = {"a": ["b", "c"], "b": ["c"], "c": [], "d": ["e"], "e": ["d"], "f": ["g"]}
    write(tmp_path, {f"{name}/recipe.toml": f"{HEAD}needs = {needs[name]}\n{SOURCE}" for name in needs})
    recipes = read_recipes(tmp_path)
    assert [recipe.name for recipe in with_dependencies(["a"], recipes)] == ["c", "b", "a"]
    with pytest.raises(BuildError, match="recipes need each other"):
        with_dependencies(["d"], recipes)
    with pytest.raises(BuildError, match="there is no recipe 'g', which f needs"):
        with_dependencies(["f"], recipes)


def test_a_download_with_another_hash_is_rejected_and_deleted(tmp_path):
    write(tmp_path, {"a-1.tar.gz": "changed"})
    with pytest.raises(BuildError, match=hashlib.sha256(b"changed").hexdigest()):
        downloads.download(Source(pypi="a-1.tar.gz"), tmp_path)
    with pytest.raises(BuildError, match="but the recipe pins 000"):
        downloads.download(Source(pypi="a-1.tar.gz", sha256="0" * 64), tmp_path)
    assert not (tmp_path / "a-1.tar.gz").exists()


def test_a_file_that_the_mirror_has_dropped_comes_from_debians_snapshots(tmp_path, monkeypatch):
    def fetch(url, path):
        if url != f"{downloads.DEBIAN_SNAPSHOTS}/file/abc":
            raise OSError("not found")
        path.write_bytes(b"kept")

    monkeypatch.setattr(downloads, "_fetch", fetch)
    monkeypatch.setenv("WW_DEBIAN_MIRROR", "mirror")
    source = Source(debian="a/a/a.tar", sha256=hashlib.sha256(b"kept").hexdigest(), snapshot="abc")
    assert downloads.download(source, tmp_path).read_bytes() == b"kept"


def test_debian_mirror_is_taken_from_an_environment_variable_or_else_from_the_apt_sources(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(downloads, "APT", tmp_path)
    monkeypatch.delenv("WW_DEBIAN_MIRROR", raising=False)
    write(tmp_path, {"sources.list": "# deb http://a.test/debian x\ndeb http://a.test/debian-security x\n"})
    assert downloads.debian_mirror() == downloads.DEBIAN_MIRROR
    write(tmp_path, {"sources.list.d/debian.sources": "Types: deb\nURIs: http://b.test/debian/\n"})
    assert downloads.debian_mirror() == "http://b.test/debian"
    monkeypatch.setenv("WW_DEBIAN_MIRROR", "http://c.test/mirror/")
    assert downloads.debian_mirror() == "http://c.test/mirror"


def test_applying_a_patch_modifies_only_the_files_that_it_names(tmp_path, workspace):
    source = archive(workspace, "a", {"one.c": "one\n", "two.c": "two\n"})
    folder = write(tmp_path / "a", {"recipe.toml": HEAD + source, "files/extra.h": ""})
    tree = Tree(workspace, read_recipe(folder))
    update_source(tree)
    os.utime(tree.source / "two.c", (1, 1))
    write(folder, {"1.patch": PATCH.format("other")})
    with pytest.raises(BuildError, match=r"(?s)applying 1\.patch to a failed.*FAILED"):
        update_source(tree)
    assert {path.name for path in tree.source.iterdir()} == {"one.c", "two.c", "extra.h"}
    write(folder, {"1.patch": PATCH.format("one")})
    (folder / "files/extra.h").unlink()
    update_source(tree)
    assert {path.name: path.read_text() for path in tree.source.iterdir()} == {
        "one.c": "patched\n",
        "two.c": "two\n",
    }
    assert (tree.source / "two.c").stat().st_mtime == 1


def test_linux_wheel_is_shipped_without_optional_native_code_and_omitted_files(workspace, tmp_path):
    def built(name, *paths):
        files, info = dict.fromkeys(paths, b""), {"METADATA": b""}
        path = write_wheel(workspace.root / "downloads", f"{name}-1", "cp314-cp314-linux_x86_64", files, info)
        digest = hashlib.sha256(path.read_bytes()).hexdigest()
        source = f'[[source]]\npypi = "{path.name}"\nsha256 = "{digest}"\nomit = ["*/tests/*"]'
        text = f'kind = "wheel"\nversion = "1"\ngroup = "data"\n{source}'
        recipe = read_recipe(write(tmp_path / name, {"recipe.toml": text}))
        build(recipe, {name: recipe}, workspace)
        return *wheels_of(recipe, workspace), digest

    path, digest = built("a", "a/fast.py", "a/fast.so", "a/tests/test.py")
    with zipfile.ZipFile(path) as wheel:
        assert [name for name in wheel.namelist() if name.startswith("a/")] == ["a/fast.py"]
        assert (path.name, wheel.comment.decode()) == ("a-1-py3-none-any.whl", digest)
    with pytest.raises(BuildError, match="needs its native code"):
        built("b", "b/only.so")


def test_record_file_of_a_wheel_lists_the_hash_and_size_of_every_file(tmp_path):
    path = write_wheel(tmp_path, "a-1", "py3-none-any", {"a/b,c.py": b"x"}, {"METADATA": b"Name: a\n"})
    with zipfile.ZipFile(path) as wheel:
        rows = list(csv.reader(io.StringIO(wheel.read("a-1.dist-info/RECORD").decode())))
        assert [row[0] for row in rows] == wheel.namelist()
        for name, digest, size in rows[:-1]:
            expected = base64.urlsafe_b64encode(hashlib.sha256(wheel.read(name)).digest()).decode()
            assert (digest, int(size)) == (f"sha256={expected.rstrip('=')}", len(wheel.read(name)))


@pytest.mark.nightly
def test_a_meson_project_links_a_library_of_another_recipe(tmp_path, workspace, capsys):
    shared = Workspace.from_environment().tools().parent
    library = {"LICENSE": "of the library", "six.h": "int six(void);", "six.c": "int six(void) { return 6; }"}
    project = {
        "LICENSE": "of the project",
        "m.c": '#include <Python.h>\n#include "six.h"\nPyMODINIT_FUNC PyInit_m(void) {return (void*)six();}',
        "meson.build": "project('p', 'c')\nimport('python').find_installation(pure: false)"
        ".extension_module('m', 'm.c', dependencies: dependency('six'), install: true, subdir: 'p')",
    }
    targets = '[[library]]\nname = "six"\nsources = ["*.c"]\n[headers]\n"six.h" = "."\n'
    user = HEAD.replace("sources", "meson") + 'group = "data"\nneeds = ["six"]\n'
    user += "{}" + archive(workspace, "p", project)
    texts = {"six/recipe.toml": HEAD + archive(workspace, "six", library) + targets}
    if shared.exists():  # saves a download of 100 MB
        (workspace.root / "tools").symlink_to(shared)
    for flags in ("", 'flags = ["-DCHANGED"]\n'):
        recipes = read_recipes(write(tmp_path / "recipes", texts | {"p/recipe.toml": user.format(flags)}))
        for recipe in with_dependencies(["p"], recipes):
            build(recipe, recipes, workspace)
    assert "six 1 is up to date" in capsys.readouterr().out
    assert "-DCHANGED" in (workspace.root / "p/build/build.ninja").read_text()
    with zipfile.ZipFile(*wheels_of(recipes["p"], workspace)) as wheel:
        module = wheel.read("p/m.cpython-314-wasm32-wasi.so")
        assert b"PyInit_m" in module
        assert b"\x03env\x03six" not in module, "the library was linked in, so it is not imported"
        assert wheel.read("p-1.dist-info/licenses/six/LICENSE") == b"of the library"
