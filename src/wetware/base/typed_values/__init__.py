"""A value travels as plain data, with a shape beside it that restores its types.

A shape describes a *column*, which is a list of values, so that many similar rows need only one description:

    None                        plain data
    ["list", SHAPE]             lists, whose items form one column
    ["dict", SHAPE, SHAPE]      dictionaries, whose keys and values form one column each
    ["fields", {KEY: SHAPE}]    dictionaries that all have these keys, with one column for each
    ["as", HEADER, SHAPE]       objects that are built from a header, such as ["decimal"], and one part each
    ["mixed", INDEXES, SHAPES]  values of which each belongs to the column at its index
    ["refused", TEXT]           a result that could not be sent

Stored work contains shapes, so their meaning must never change.

Nodes store and forward both parts (`envelope.py`), and only the final receiver builds the value. `packing.py`
takes a value apart, and `unpacking.py` builds it within the bounds of `budget.py`. Those two handle
built-in containers, enums and records themselves; `containers.py`, `scalars.py`, `arrays.py` and `frames.py`
have the other types. `nearest.py` replaces the types that cannot be sent, `stand_ins.py` the classes that a
receiver has not named, and `without_libraries.py` those that it cannot import. Calls use `calls.py`,
snippets `sandbox/typed_runs.py`, and durable work `work/stored_values.py`.
"""
