"""How wetware is built and installed: its commit, its compiled modules, and its extras."""
