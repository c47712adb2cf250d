"""The source of the component in which Python programs run: `guest.wit` and `app.py`.

`wasm/python/` builds it on the user's machine. The host never imports it.

`hints.py` and `report.py` explain an uncaught exception. `package_patches.py` adapts packages that cannot
work unchanged, `os_functions.py` emulates what WASI lacks, and `stubs/` stands in for missing standard
modules. `ssl` sends its settings to the node through `tls_link.py`. `ready_modules.py` and `preload.py`
import modules before a program starts, and `extensions.py` and `installed_modules.py` import native ones.
"""
