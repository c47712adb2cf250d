"""Rewrites the Fortran 90 features that LAPACK uses into Fortran 77, which f2c understands.

This is not a general translator. It leaves what it does not know unchanged, and f2c then reports an error.
"""

from __future__ import annotations

import itertools
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

SELF_SUFFIX = "SELF"
"""Appended to a routine's name where it calls itself, because f2c rejects recursion."""
FIRST_NEW_LABEL = 90000
STATEMENT_COLUMNS = 66

# The exponents of the powers of two that la_constants.f90 computes, in single and double precision.
EXPONENTS = {
    "SAFMIN": (-126, -1022),
    "SAFMAX": (126, 1022),
    "RTMIN": (-63, -511),
    "TSML": (-63, -511),
    "TBIG": (52, 486),
    "SSML": (75, 537),
    "SBIG": (-76, -538),
    "HALF": (-1, -1),
    "ONE": (0, 0),
    "TWO": (1, 1),
    "EPSILON": (-23, -52),
}
LARGEST_NUMBERS = ((2 - 2.0**-23) * 2.0**127, (2 - 2.0**-52) * 2.0**1023)


class Statement(NamedTuple):
    """A statement in upper case, with its continuation lines joined."""

    label: str
    text: str


def _constant(name: str, *, double: bool) -> str:
    if name == "CZERO":
        return "({0},{0})".format(_constant("ZERO", double=double))
    special = {"ZERO": 0.0, "HUGE": LARGEST_NUMBERS[double], "MAXN": LARGEST_NUMBERS[double]}
    value = special[name] if name in special else 2.0 ** EXPONENTS[name][double]
    return f"{value:.17E}".replace("E", "D" if double else "E")


def _read_fixed_form(source: str) -> list[Statement]:
    statements: list[Statement] = []
    for line in re.findall(r"(?m)^[ \d].*", source):
        if code := line.partition("!")[0].upper().rstrip():
            if code[5] == " ":
                statements.append(Statement(code[:5].strip(), code[6:].strip()))
            else:
                label, text = statements.pop()
                statements.append(Statement(label, f"{text} {code[6:].strip()}"))
    return statements


def _read_free_form(source: str, *, double: bool) -> list[Statement]:
    """Read a free-form routine, and replace its kinds and named constants."""
    text = re.sub(r"&\s+", "", re.sub(r"!.*", "", source)).upper()
    imported = "".join(re.findall(r"ONLY(:.*)", text))
    names = re.findall(r"[:,] *(\w+)", imported) + re.findall(r"PARAMETER *:: *(\w+)", text)
    text = re.sub(r"(?m)^ *(USE LA_CONSTANTS|.*PARAMETER *::).*", "", text)
    for name in set(names) - {"WP"}:
        text = re.sub(rf"\b{name}\b", _constant(name, double=double), text)
    is_nan = "DISNAN" if double else "SISNAN"
    replacements = {
        "USE LA_XISNAN": f"LOGICAL {is_nan}",
        "LA_ISNAN": is_nan,
        "REAL(WP)": "DOUBLE PRECISION" if double else "REAL",
        "COMPLEX(WP)": "COMPLEX*16" if double else "COMPLEX",
    }
    for old, new in replacements.items():
        text = text.replace(old, new)
    first, *rest = filter(None, map(str.strip, text.splitlines()))
    # Otherwise a constant that was missed would become an uninitialized variable.
    return [Statement("", line) for line in (first, "IMPLICIT NONE", *rest)]


def _replace_features(statements: Iterable[Statement], name: str, *, double: bool) -> Iterator[Statement]:
    """Replace the features that affect only one statement."""
    for label, original in statements:
        if original.startswith("INTRINSIC"):
            continue
        text = original.removeprefix("RECURSIVE ").replace(f"CALL {name}(", f"CALL {name}{SELF_SUFFIX}(")
        if "::" in text:
            text = re.sub(r"(, *INTENT *\( *\w+ *\))? *::", " ", text)
        if text.startswith(("END SUBROUTINE", "END FUNCTION")):
            text = "END"
        if double:  # otherwise f2c would round to single precision
            text = re.sub(r"\bREAL *\(", "DBLE(", text.replace("AIMAG(", "DIMAG("))
        if found := re.search(r"(HUGE|EPSILON)\([^()]*\)", text):
            text = text.replace(found[0], _constant(found[1], double=double))
        if found := re.search(r"MAXLOC\( *(\w+)\((.*):(.*)\), 1 \)", text):
            array, first, last = found.groups()
            function = "MAXLOCD" if double else "MAXLOCS"
            text = text.replace(found[0], f"{function}({array}({first}), {last}-{first}+1)")
        if found := re.fullmatch(r"(\w*WORK)\(1:(\d+)\) = 0", text):
            yield Statement(label, "CONTINUE")
            yield from (Statement("", f"{found[1]}({index + 1}) = 0") for index in range(int(found[2])))
        else:
            yield Statement(label, text)


@dataclass
class _Loop:
    last_label: str
    cycle_label: str = ""
    exit_label: str = ""


def _replace_jumps(statements: Iterable[Statement]) -> Iterator[Statement]:
    """Replace EXIT and CYCLE with GO TO."""
    loops: list[_Loop] = []
    labels = map(str, itertools.count(FIRST_NEW_LABEL))
    for label, original in statements:
        text, ended = original, []
        if found := re.match(r"DO +(?!=)(\d*)", text):
            loops.append(_Loop(found[1]))
        elif text.endswith((" EXIT", ")EXIT")) or text == "EXIT":
            loops[-1].exit_label = loops[-1].exit_label or next(labels)
            text = f"{text.removesuffix('EXIT')}GO TO {loops[-1].exit_label}"
        elif text.endswith((" CYCLE", ")CYCLE")) or text == "CYCLE":
            loops[-1].cycle_label = loops[-1].cycle_label or next(labels)
            text = f"{text.removesuffix('CYCLE')}GO TO {loops[-1].cycle_label}"
        while label and loops and loops[-1].last_label == label:
            ended.append(loops.pop())
        if not ended and text in {"END DO", "ENDDO"}:
            ended.append(loops.pop())
        yield from (Statement(loop.cycle_label, "CONTINUE") for loop in ended if loop.cycle_label)
        yield Statement(label, text)
        yield from (Statement(loop.exit_label, "CONTINUE") for loop in ended if loop.exit_label)
    if loops:
        raise ValueError("a DO loop has no end")


def to_fortran_77(path: Path) -> str:
    """Return the routine in a file of LAPACK as fixed-form Fortran 77, without comments."""
    source, name = path.read_text(encoding="utf-8", errors="replace"), path.stem.upper()
    double = name.startswith(("D", "Z"))
    statements = _read_fixed_form(source) if path.suffix == ".f" else _read_free_form(source, double=double)
    lines = []
    for label, text in _replace_jumps(_replace_features(statements, name, double=double)):
        for start in range(0, len(text), STATEMENT_COLUMNS):
            margin = "     $" if start else f"{label:6}"
            lines.append(f"{margin}{text[start : start + STATEMENT_COLUMNS]}\n")
    return "".join(lines)
