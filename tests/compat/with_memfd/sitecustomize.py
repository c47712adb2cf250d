"""Adds `os.memfd_create`, which format 4 needs to save a session, and a Python for an old C library lacks."""

import ctypes
import os

if not hasattr(os, "memfd_create"):
    os.MFD_CLOEXEC = 1
    os.memfd_create = lambda name, flags=os.MFD_CLOEXEC: ctypes.CDLL(None).memfd_create(name.encode(), flags)
