"""WASI preview 1: the functions that wetware implements, and the routing of the others to wasmtime."""
