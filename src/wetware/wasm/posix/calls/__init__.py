"""The host functions of the core modules that run in a sandbox: WASI 0.1, and the module `ww_posix`."""
