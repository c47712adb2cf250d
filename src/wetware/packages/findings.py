"""Why a package cannot be installed, or differs from what Linux gets: as data, and in words.

A finding has only names, versions and file names of packages. So a sandbox may read it, unlike pip's own
messages, which can quote the index's address and credentials.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import Final

from wetware.base.distribution.package_extras import EXTRAS
from wetware.base.distribution.unavailable_packages import ALTERNATIVES
from wetware.wasm.python.wheels import PYTHON_VERSION

__all__ = ["OBSTACLE_PREFIX", "Finding", "Kind"]

OBSTACLE_PREFIX: Final = "obstacle: "
"""The start of a line of pip's output with the encoded finding that makes it try older releases."""


class Kind(StrEnum):
    """What was found. Saved interpreters know these values."""

    NATIVE = "native"  # `detail` is a wheel with machine code
    SOURCE = "source"
    UNKNOWN = "unknown"
    VERSION = "version"
    CONFLICT = "conflict"  # `detail` has the other requirements on the package
    PRECOMPILED = "precompiled"  # `usable` is the version of an installed extra
    URL = "url"
    ACCELERATOR_REMOVED = "accelerator-removed"
    NATIVE_REMOVED = "native-removed"
    LEFT_OUT = "left-out"
    BUILT = "built"  # `usable` is the version to try if that fails
    COMPILING = "compiling"
    # For the following kinds, `detail` is the whole sentence.
    NOT_INSTALLABLE = "not-installable"
    UNLINKABLE = "unlinkable"
    LIMIT = "limit"
    INDEX = "index"


_PREDICATES: Final = {
    Kind.NATIVE: "has native code",
    Kind.SOURCE: "has only a source archive",
    Kind.UNKNOWN: "is not in the package index",
    Kind.VERSION: f"has no matching release for Python {PYTHON_VERSION}",
    Kind.CONFLICT: "conflicts with {0.detail}",
    Kind.PRECOMPILED: "is precompiled for the sandbox only in version {0.usable}",
    Kind.URL: "is given as a URL, but only packages from the package index are allowed",
    Kind.BUILT: "is built from its source archive",
    Kind.ACCELERATOR_REMOVED: "is used without its native code, which only makes it faster",
    Kind.NATIVE_REMOVED: "is used without its native code, which it treats as optional",
    Kind.LEFT_OUT: "is left out: it is optional, and needs native code",
    Kind.COMPILING: "is being compiled, unless this node has done that before; its first use waits for that",
}


@dataclass(frozen=True, slots=True)
class Finding:
    """A fact about one package.

    Attributes:
        package: Its normalized name; empty if the finding is about the whole request.
        wanted: The versions that were asked for, such as ">=2".
        required_by: The packages that led to it, each as "NAME VERSION", starting with a requested one.
        usable: Its newest version that has a pure-Python or a WebAssembly wheel, if any.
        chosen: The older version that is used because of this finding, and `newest` the one that it replaces.
            They are versions of the first package in `required_by`, or else of `package`.
        optional_in: The extras of the requested package that need it, if that package itself does not.
    """

    kind: Kind
    package: str = ""
    wanted: str = ""
    required_by: tuple[str, ...] = ()
    detail: str = ""
    usable: str = ""
    chosen: str = ""
    newest: str = ""
    optional_in: str = ""

    @classmethod
    def of(cls, text: str) -> Finding:
        """Return the finding that `encode` has turned into this text."""
        fields = json.loads(text)
        return cls(**fields | {"kind": Kind(fields["kind"]), "required_by": tuple(fields["required_by"])})

    def encode(self) -> str:
        """Return the finding as JSON."""
        return json.dumps(asdict(self))

    @property
    def names(self) -> list[str]:
        """The names in `required_by`, and then `package`."""
        return [*(each.partition(" ")[0] for each in self.required_by), self.package]

    @property
    def is_note(self) -> bool:
        """Whether this describes a package that is delivered."""
        notes = Kind.ACCELERATOR_REMOVED, Kind.NATIVE_REMOVED, Kind.LEFT_OUT, Kind.BUILT
        return bool(self.chosen) or self.kind in notes

    @property
    def starts_retreat(self) -> bool:
        """Whether this dead end makes pip search a package's older releases, which can take a minute."""
        return self.kind in {Kind.NATIVE, Kind.SOURCE} and bool(self.required_by)

    @property
    def extra(self) -> str:
        """The extra of wetware that provides the package, if that would help."""
        return EXTRAS.get(self.package, "") if self.kind is Kind.NATIVE else ""

    @property
    def alternative(self) -> str:
        """What to use instead of the requested package. Nobody can replace one of its dependencies."""
        if self.optional_in and self.kind in {Kind.NATIVE, Kind.SOURCE}:
            return f"that is optional: install {self.names[0]} without [{self.optional_in}]"
        is_hopeless = self.kind in {Kind.NATIVE, Kind.SOURCE, Kind.NOT_INSTALLABLE}
        return ALTERNATIVES.get(self.names[0], "") if is_hopeless else ""

    def __str__(self) -> str:
        if self.kind not in _PREDICATES:
            return self.detail
        subject, predicate = self.package + self.wanted, _PREDICATES[self.kind].format(self)
        if (self.kind, self.package) == (Kind.NATIVE, "numpy"):
            predicate += ", and its WebAssembly build in the index overflows silently at 32 bits"
        if self.chosen:
            through = f" (through {', '.join(self.required_by[1:])})" if self.required_by[1:] else ""
            needs = f"needs {subject}{through}, and that " if self.required_by else ""
            return f"{self.names[0]} {self.chosen} is used instead of {self.newest}, which {needs}{predicate}"
        if self.required_by:
            chain = ", which needs ".join([*self.required_by[1:], subject])
            return f"{self.required_by[0]} needs {chain}, which {predicate}"
        return f"{subject} {predicate}"
