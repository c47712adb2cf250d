"""Finds and fetches the packages of Python programs and sandboxes, by running the host's pip.

`declared.py` reads a program's dependencies, `fetch.py` downloads them, and `build.py` packs them with the
program into one archive. `index_wheels.py` fetches for callers that are not trusted, and `download_cache.py`
keeps the downloads.

For a sandbox's `pip install` (`sandbox/installer.py`), the host's pip resolves once, to files that the
sandbox can use. `pip_choices.py` decides which those are, `retreats.py` bounds how far pip goes back to older
releases, and `findings.py` explains why a package cannot be installed. `guest_pip.py` wraps pip, and
`pip_settings.py` restricts its settings.
"""
