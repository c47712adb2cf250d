"""Reads and writes WebAssembly binaries, without an engine."""
