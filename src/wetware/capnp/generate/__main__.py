"""`python -m wetware.capnp.generate [-I FOLDER] [-o FOLDER] FILE.capnp …`."""

from __future__ import annotations

import argparse
import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.capnp.generate.compiler import compile_schemas
from wetware.capnp.generate.module import write_module
from wetware.capnp.generate.names import module_name
from wetware.capnp.schema.decode import decode_request
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["generate", "main"]


def generate(
    paths: Sequence[Path], *, imports: Sequence[Path] = (), output: Path | None = None
) -> dict[Path, str]:
    """Compile schema files and return the source of each generated module.

    Args:
        paths: the schema files.
        imports: folders to search for absolute imports, before the standard ones.
        output: the folder for the modules; None to put each next to its schema.

    Returns:
        The modules' paths and texts; nothing is written.

    Raises:
        CompilerError: the compiler rejects a file.
    """
    out = {}
    for path, target in zip(paths, targets(paths, output), strict=True):
        nodes, files = decode_request(compile_schemas([path], imports))
        package = (target.parent / "__init__.py").is_file()
        out[target] = write_module(nodes, files[0], package=package)
    return out


def targets(paths: Sequence[Path], output: Path | None) -> list[Path]:
    """Return the path of each file's module.

    With an output folder, all modules go into it. Files with the same name keep the subfolders that
    distinguish them.
    """
    names = [f"{module_name(path.name)}.py" for path in paths]
    if output is None:
        return [path.parent / name for path, name in zip(paths, names, strict=True)]
    if len(set(names)) == len(names):
        return [output / name for name in names]
    folders = [path.resolve().parent for path in paths]
    common = Path(os.path.commonpath(folders))
    return [output / folder.relative_to(common) / name for folder, name in zip(folders, names, strict=True)]


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command. Return 0, or 1 if a schema was rejected."""
    parser = argparse.ArgumentParser(
        prog="python -m wetware.capnp.generate",
        description="Generate Python modules from Cap'n Proto schemas.",
    )
    parser.add_argument("files", nargs="+", type=Path, metavar="FILE.capnp")
    parser.add_argument(
        "-I",
        dest="imports",
        action="append",
        default=[],
        type=Path,
        help="also search this directory for absolute imports",
    )
    parser.add_argument(
        "-o",
        dest="output",
        type=Path,
        help="write the modules to this directory instead of next to each schema",
    )
    options = parser.parse_args(arguments)
    try:
        modules = generate(options.files, imports=options.imports, output=options.output)
    except WetwareError as error:
        sys.stderr.write(f"{error}\n")
        return 1
    try:
        for path, text in modules.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
    except OSError as error:
        sys.stderr.write(f"cannot write {error.filename}: {error.strerror}\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
