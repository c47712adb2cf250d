"""Components as programs: their inspection, their imports and exports, and their resources.

`inspection.py` checks and rewrites a component in the compiler process, and `fast_calls.py` speeds up the
host calls that `shim_table.py` finds. `linkage.py` resolves its imports, `program.py` runs it, and
`handles.py` is its table of resources. `http_handler.py` runs one that serves a wasi:http request.

A component can also have functions of its own (`own_functions.py`), whose types `wasm/unsafe/reflection.py`
reads and whose values `plain_values.py` converts. Its imports are calls of its capabilities
(`import_calls.py`). Its exports are a `HostObject` (`host/exports.py`), whose calls travel undecoded on the
process's request stream to `export_calls.py`. `post_return.py` keeps the component from running while
wasmtime holds an uncharged result.
"""
