"""The code that can corrupt the node's memory if it is wrong. AUDITING.md lists it.

`memory.py` is the only module that reads or writes memory by its address. The other modules wrap wasmtime's C
API. Code outside this package gets regions, stores and values, and never an address that it could use.

It needs Linux, whose calls it uses for memories and stacks. A port must do more than supply the missing
calls: reused memories are cleared with `MADV_DONTNEED`, which only Linux promises to fill with zeros.
"""

import sys

from wetware.systems import unsupported_system_error

if sys.platform != "linux":
    raise unsupported_system_error()
