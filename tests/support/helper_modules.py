"""Lets wetware's helper processes import a module of the tests, as if it were installed."""

from wetware.wasm.system import helper_process


def install_for_helpers(monkeypatch, folder, name):
    sites, packages = helper_process._installation()
    found = [*sites, str(folder)], {**packages, name: [str(folder)]}
    monkeypatch.setattr(helper_process, "_installation", lambda: found)
