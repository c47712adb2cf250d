"""How wetware is built and installed: its commit, its compiled modules, and its extras.

`build_info.py` finds the commit, and `extension_modules.py` detects compiled modules. `extras.py` lists the
extras, `package_extras.py` the sandbox packages that they install, and `prebuilt.py` those that were built
for this release. `unavailable_packages.py` names alternatives to packages that cannot run in a sandbox.
`installing.py` builds the install command that error messages suggest.
"""
