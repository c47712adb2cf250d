"""Class decorators for the modules that mypyc compiles. They have no effect in plain Python.

- `allow_interpreted_subclasses=True`: users and uncompiled modules may subclass the class.
- `serializable=True`: instances can be copied and pickled, like those of a Python class. A class with an
  `__init__` also needs the option above, or mypyc does not call `__init__`.
- `native_class=False`: an ordinary class of which only the methods are compiled. For frozen dataclasses.
- `weakrefs=True`: instances of the class and its subclasses support weak references. It belongs on the
  topmost native class.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

__all__ = ["mypyc_attr"]

if TYPE_CHECKING:
    from mypy_extensions import mypyc_attr
else:

    def mypyc_attr(**_marks: bool) -> object:
        """Replace `mypy_extensions.mypyc_attr` at run time.

        The mypyc compiler reads it but never calls it.
        """
        return lambda kind: kind
