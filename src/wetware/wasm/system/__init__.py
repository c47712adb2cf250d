"""Helper processes, their confinement, and the choice of wasmtime's library."""
