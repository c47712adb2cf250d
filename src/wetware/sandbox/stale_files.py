"""The snippet that keeps an interpreter of formats 4 to 7 from overwriting files that are newer than it.

Such an interpreter reopens its files at their old offsets, and cannot tell which have changed. So it loses
all to which invariant 5 of `guest/snapshot_resources.py` could apply. The names are those of its own version.
"""

from typing import Final

__all__ = ["CLOSE_STALE_FILES_SOURCE"]

_SOURCE: Final = """
import gc, os, sys
format_4 = sys.modules.get("wetware.guest.moving")
old = format_4 or sys.modules["wetware.guest.snapshot_resources"]
stale = {
    file.descriptor: file.path for file in old._files
    if not (hasattr(file, "version") or file.flags & os.O_APPEND) and os.path.isfile(file.path)
    and os.path.isfile(file.descriptor)
}
old._files[:] = [file for file in old._files if file.descriptor not in stale]
for descriptor in stale:
    os.close(descriptor)
if stale:
    reserved = [0]  # or native code would write to the next file that gets such a number
    while reserved[-1] < max(stale):
        reserved.append(
            os.open("/", os.O_RDONLY) if format_4 else old.file_control.open_descriptor_by_command("lost")
        )
    for descriptor in reserved[1:] - stale.keys():
        os.close(descriptor)
    if not format_4:
        old._close_lost_databases(gc.get_objects(), set())
    (old._lose if format_4 else old._invalidate_lost_descriptors)(stale, gc.get_objects(), None)
"""
CLOSE_STALE_FILES_SOURCE: Final = f"__import__('builtins').exec({_SOURCE!r}, {{}})\n"
