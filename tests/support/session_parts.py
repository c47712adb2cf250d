"""Reaches the parts behind an `Interpreter`."""


def steps_of(python):
    """Return the `StepRunner` of its current process, which has `process`, `streams` and `meter`."""
    return python._owner.running.steps
