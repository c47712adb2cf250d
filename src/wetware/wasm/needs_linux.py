"""Refuses to be imported on systems other than Linux, whose calls the engine uses for memories and stacks.

The modules through which programs reach `unsafe/` import this one first. A port must do more than supply the
missing calls: reused memories are cleared with `MADV_DONTNEED`, which only Linux promises to fill with zeros.
"""

import sys

from wetware.systems import unsupported_system_error

if sys.platform != "linux":
    raise unsupported_system_error()
