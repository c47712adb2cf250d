"""Generates Go packages from schemas, with the generator of the project's own version of go-capnp.

That generator requires annotations in every file, so it is run on annotated copies.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING, Final

import wetware
from wetware.base.system.private_paths import scratch_folder
from wetware.capnp.generate.compiler import standard_imports
from wetware.capnp.generate.names import module_name
from wetware.toolchains.compilers import run_go
from wetware.toolchains.schemas import (
    common_folder,
    run_capnp,
    with_imports,
    without_own_bindings,
    write_bindings,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

_GO_CAPNP: Final = "capnproto.org/go/capnp/v3"


def generate_go(project: Path, schemas: Sequence[Path], note: Callable[[str], object]) -> None:
    """Write a package for each schema into the project's module."""
    schemas = without_own_bindings(schemas, lambda schema: _bindings_of(project, schema), note)
    if not schemas:
        return
    if _GO_CAPNP not in (project / "go.mod").read_text(encoding="utf-8", errors="replace"):
        note(f"generating no bindings for {schemas[0].name}: go.mod does not require {_GO_CAPNP}")
        return
    schemas = with_imports(schemas)
    with scratch_folder() as scratch:
        generator, include, copies = (Path(scratch, name) for name in ("capnpc-go", "include", "copies"))
        run_go(["build", "-o", str(generator), f"{_GO_CAPNP}/capnpc-go"], project, {"GOOS": "", "GOARCH": ""})
        module = run_go(["list", "-m"], project, {}).split()[-1]
        _copy_importable_schemas(include)
        root = common_folder(schemas)
        names = [schema.relative_to(root) for schema in schemas]
        for name in names:
            _write_annotated(copies / name, (root / name).read_bytes(), f"{module}/{module_name(name.name)}")
        run_capnp(names, copies, str(generator), [include])
        sources = {
            project / module_name(name.name) / f"{name.name}.go": (copies / f"{name}.go").read_text("utf-8")
            for name in names
        }
    write_bindings(sources, "//")


def _bindings_of(project: Path, schema: Path) -> list[Path]:
    """Return the existing bindings of a schema, except those of other modules, such as the SDK's copy."""
    foreign = [project / "vendor", *(path.parent for path in project.glob("*/**/go.mod"))]
    return [path for path in project.rglob(f"{schema.name}.go") if not any(map(path.is_relative_to, foreign))]


def _copy_importable_schemas(include: Path) -> None:
    """Copy wetware's and the standard schemas, annotated with the packages that have their bindings."""
    for path in (Path(wetware.__file__).parent / "schema").glob("*.capnp"):
        # `sdk/go/generate.sh` renames the same types.
        renamed = rb'\1 $import "/go.capnp".name("SavedState") {'
        text = re.sub(rb"(?m)^((?:struct|interface) State) \{", renamed, path.read_bytes())
        _write_annotated(include / "wetware" / "schema" / path.name, text, "ww/api")
    for path in standard_imports().rglob("*.capnp"):
        name = path.relative_to(standard_imports())
        package = name.with_suffix("").as_posix().replace("+", "x").replace("-", "")
        _write_annotated(include / name, path.read_bytes(), f"{_GO_CAPNP}/std/{package}")


def _write_annotated(path: Path, schema: bytes, import_path: str) -> None:
    """Write a schema with its Go package. The annotations come last, so they override the schema's own."""
    package = import_path.rpartition("/")[2]
    annotations = (
        f'\n$import "/go.capnp".package("{package}");\n$import "/go.capnp".import("{import_path}");\n'
    )
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(schema + annotations.encode())
