"""Translates LAPACK and the reference BLAS to C with f2c, into `translated/`.

WebAssembly traps on a call whose signature differs from the function's. So the routines get the signatures
that scipy declares, not f2c's: subroutines return `void`, and strings have no hidden length arguments.
"""

from __future__ import annotations

import itertools
import re
import subprocess
from pathlib import Path

from fortran77 import SELF_SUFFIX, to_fortran_77

# Automatic variables, prototypes, float arithmetic for REAL, no warnings, and larger tables.
F2C = ["f2c", "-a", "-A", "-R", "-w", "-Nx4000", "-Nn4000", "-NL4000", "-NC400"]
ROUTINES_PER_FILE = 80
"""Starting the compiler takes longer than compiling a typical routine."""

UNUSED = re.compile(
    r".la_.*|la_.*|.*(rfsx|svxx|2stage|2st_kernels|sy2sb|he2hb|svdx|gedmdq?|laqz.|gges3|ggev3|trsyl3|getsqrhrt)"
)
"""Routines that scipy does not call, and that need XBLAS or more of Fortran 90."""
IN_AUXILIARY = {"chla_transtype", "lsame", "xerbla", "xerbla_array"}
IN_KERNELS = re.compile(r"[sd](gemm|trsm|trmm|syrk|syr2k|gemv|symv|ger)|[cz]gemm")
KEEP_LENGTHS = {"ilaenv_", "iparmq_", "lsamen_"}
"""The routines that use the lengths of their strings. Only LAPACK itself calls them."""

DEFINITION = re.compile(r"(?m)^(\w+) (\w+)\(([^)]*)\)\n\{")


def routines_in(*folders: str) -> list[Path]:
    """Return the Fortran files to translate."""
    paths = [path for folder in folders for path in sorted(Path(folder).glob("*.f*"))]
    return [path for path in paths if not UNUSED.fullmatch(path.stem) and path.stem not in IN_AUXILIARY]


def translate(paths: tuple[Path, ...]) -> str:
    """Return the C code for some routines, without any declarations of functions."""
    fortran = "".join(map(to_fortran_77, paths))
    code = subprocess.run(F2C, input=fortran, stdout=subprocess.PIPE, text=True, check=True).stdout
    # f2c guesses prototypes from the calls, so two routines can disagree about a third.
    code = re.sub(r"(?s)/\* Builtin functions \*/.*?\n\n|\bextern [^;]*;", "", code)
    code = re.sub(r"/\* Subroutine \*/ int|/\* [\w ]*Complex \*/ VOID", "void", code)
    code = code.replace("return 0;", "return;").replace('"f2c.h"', '"routines.h"')
    # f2c appends a second underscore to a name that contains one.
    return re.sub(rf"(?:{SELF_SUFFIX.lower()})?__?\(", "_(", code)


def declarations(code: str) -> str:
    """Return a prototype for each routine in the code, and a macro that drops its string lengths."""
    lines = []
    for result, name, parameters in DEFINITION.findall(code):
        if (lengths := parameters.count("ftnlen")) and name not in KEEP_LENGTHS:
            kept = ", ".join(f"p{index}" for index in range(parameters.count(",") + 1 - lengths))
            lines.append(f"#define {name}({kept}, ...) {name}({kept})\n")
        lines.append(f"{result} {name}({' '.join(parameters.split())});\n")
    return "".join(lines)


def main() -> None:
    """Write the C files and their header."""
    blas = routines_in("BLAS/SRC")
    groups = {
        "lapack": routines_in("SRC", "SRC/DEPRECATED", "INSTALL"),
        "blas": [path for path in blas if not IN_KERNELS.fullmatch(path.stem)],
        "replaced": [path for path in blas if IN_KERNELS.fullmatch(path.stem)],  # only for their prototypes
    }
    folder, header = Path("translated"), ['#include "intrinsics.h"\n']
    folder.mkdir()
    for group, paths in groups.items():
        remaining = iter(paths)
        for number in range(0, len(paths), ROUTINES_PER_FILE):
            code = translate(tuple(itertools.islice(remaining, ROUTINES_PER_FILE)))
            (folder / f"{group}{number:04}.c").write_text(code, encoding="utf-8")
            header.append(declarations(code))
    (folder / "routines.h").write_text("".join(header), encoding="utf-8")


if __name__ == "__main__":
    main()
