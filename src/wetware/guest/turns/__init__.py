"""The inside of a durable actor's process, which `durable_actors/` starts.

A *turn* is a function from a state and a call to a reply, a new state and effects. The process keeps nothing
between turns, and has no access to the store: its node reads the state and commits the outcome.

`program.py` is the main function, and runs each turn. `state.py` has the stored format, and
`named_values.py` its form for enums and records. `effects.py` collects what a method requests through
`guest/keyed.py`, and `leftovers.py` finds what it leaves behind.
"""
