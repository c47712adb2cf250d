"""Selects the source code that an actor's class needs, so that it can run in another process."""
