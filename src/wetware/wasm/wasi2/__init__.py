"""WASI 0.2 for components: the host functions of every interface except randomness (`interfaces.py`)."""
