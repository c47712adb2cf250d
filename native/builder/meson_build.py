"""Builds recipes of the kind `meson` with the package's own build definition."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import TYPE_CHECKING

from builder.system import BuildError, files_in, fingerprint, mirror, read_stamp, write_if_changed

if TYPE_CHECKING:
    from builder.workspace import Tree


def _literal(value: object) -> str:
    """Format a value for a meson machine file."""
    if isinstance(value, list):
        return f"[{', '.join(map(_literal, value))}]"
    if isinstance(value, int):
        return str(value).lower()
    return "'" + str(value).replace("'", "\\'") + "'"


def _cross_file(tree: Tree) -> str:
    toolchain = tree.workspace.toolchain
    binaries = {
        "c": toolchain / "cc",
        "cpp": toolchain / "c++",
        "ar": toolchain / "ar",
        "numpy-config": toolchain / "numpy-config",
        "python": tree.tools / "python",
        **{name: tree.tools / name for name in ("cython", "pybind11-config")},
        "pkg-config": shutil.which("pkg-config"),
    }
    given = tree.recipe.meson.properties
    sections = {
        "binaries": {name: path for name, path in binaries.items() if path and Path(path).exists()},
        "host_machine": {"system": "wasi", "cpu_family": "wasm32", "cpu": "wasm32", "endian": "little"},
        "properties": {
            "needs_exe_wrapper": True,
            # Otherwise pkg-config would offer the build machine's libraries.
            "pkg_config_libdir": tree.workspace.prefix / "lib" / "pkgconfig",
            **{
                name: tree.expand(value) if isinstance(value, str) else value for name, value in given.items()
            },
        },
    }
    return "".join(
        f"[{title}]\n" + "".join(f"{name} = {_literal(value)}\n" for name, value in section.items())
        for title, section in sections.items()
    )


def _configure(tree: Tree, meson: list[str | Path]) -> None:
    """Run `meson setup`, unless it has already succeeded with the same settings."""
    cross, stamp = tree.root / "cross.ini", tree.root / "configure.stamp"
    # The build type `plain` leaves optimization to the flags. Subprojects would be downloaded unpinned.
    options = ["--buildtype=plain", "--wrap-mode=nodownload", "--prefix=/usr"]
    options += [f"-Dpython.{kind}libdir=/usr/site-packages" for kind in ("plat", "pure")]
    for language in ("c", "cpp"):
        options.append(f"-D{language}_args={tree.flags(cxx=language == 'cpp')!r}")
        options.append(f"-D{language}_link_args={[f'-L{tree.workspace.prefix}/lib']!r}")
    options += map(tree.expand, tree.recipe.meson.options)
    text = _cross_file(tree)
    wanted = fingerprint(text, options)
    if read_stamp(stamp) == wanted and (tree.build / "build.ninja").exists():
        return
    stamp.unlink(missing_ok=True)
    write_if_changed(cross, text)
    # meson reads a cross file only once, and remembers removed options. `--wipe` would delete the objects.
    shutil.rmtree(tree.build / "meson-private", ignore_errors=True)
    tree.run("configuring", *meson, "setup", tree.build, tree.source, "--cross-file", cross, *options)
    stamp.write_text(wanted, encoding="utf-8")


def build_meson(tree: Tree) -> None:
    """Configure and compile the package, and install it into the tree's `install`."""
    settings = tree.recipe.meson
    meson: list[str | Path] = [tree.tools / "python"]
    meson += [tree.source / settings.program] if settings.program else ["-m", "mesonbuild.mesonmain"]
    if not (tree.build / ".keep-configuration").exists():
        _configure(tree, meson)
    tree.ninja("build.ninja")  # a patched meson.build can change the plan
    plan = json.loads((tree.build / "meson-info" / "intro-install_plan.json").read_bytes())
    targets = [
        str(Path(path).resolve().relative_to(tree.build.resolve()))
        for path, entry in plan.get("targets", {}).items()
        if not settings.tags or entry["tag"] in settings.tags
    ]
    tree.ninja(*targets)
    staging = tree.root / "installing"
    shutil.rmtree(staging, ignore_errors=True)
    tags = [f"--tags={','.join(settings.tags)}"] if settings.tags else []
    tree.run("installing", *meson, "install", "-C", tree.build, "--no-rebuild", "--destdir", staging, *tags)
    packages = next(staging.rglob("site-packages"), None)
    if packages is None:
        raise BuildError(f"recipe {tree.recipe.name}: meson installed no Python package; check meson.tags")
    mirror(files_in(packages), tree.install, tree.root / "install.files")
    shutil.rmtree(staging)
