"""Plain WASI 0.1 modules as programs."""
