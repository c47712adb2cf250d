"""The process from which `forking.py` forks commands. It has imported wetware, and has run nothing else."""

import gc
import importlib
import os
import pkgutil
import runpy
import secrets
import sys

import fork_requests
import guest_sources
import stalls
import timers

SKIPPED_MODULES = ("agents", "bench", "gateway", "guest", "mcp", "testing", "etcd", "postgres", "__main__")
"""Modules that few commands need, or that cannot be imported here."""


def preload(name, skipped):
    """Import a package with all its modules."""
    package = importlib.import_module(name)
    for module in pkgutil.iter_modules(getattr(package, "__path__", ())):
        if module.name not in skipped:
            preload(f"{name}.{module.name}", skipped)


def run(request):
    """Run a command as `python -c` or `python -m` would."""
    sys.modules["wetware.packages.download_cache"]._PROCESS = secrets.token_hex()  # drawn at its import
    os.environ.setdefault("WW_START_GRACE", f"{timers.GRACE_SECONDS}s")  # its default was fixed at the import
    option, program, *arguments = request["words"]
    sys.argv = [option, *arguments]
    if request["adds_cwd_to_path"]:
        sys.path.insert(0, "")
    if option == "-m":
        runpy.run_module(program, run_name="__main__")
    else:
        exec(program, {"__name__": "__main__"})


def main():
    *wanted, descriptor = sys.argv[1:]
    del sys.path[0]  # the tests' helpers must not hide a command's own modules
    os.environ["WW_HINTS_FOR"] = "shell"  # `ww` sets it before its imports
    gc.disable()
    preload("wetware", set(SKIPPED_MODULES) - set(wanted))
    timers.set_timers(timers.TEST_SECONDS)
    guest_sources.read_guest_sources_once()
    request = fork_requests.serve(int(descriptor))
    gc.enable()
    if request["stall_seed"] is None:
        run(request)
    else:
        with stalls.stalling(request["stall_seed"]):
            run(request)


if __name__ == "__main__":
    main()
