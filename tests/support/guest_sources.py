"""Reads the interpreter's sources once for all nodes of a test process, and for its forked commands."""


def read_guest_sources_once():
    """Spare each node from reading and hashing hundreds of files, which do not change during a run."""
    from wetware.wasm.python import runner  # `preloaded.py` must first set its environment

    files = runner.sources()
    cid_of = runner.cid_of
    cid = cid_of(files)

    def sources():
        runner.check_installation_unchanged()
        return dict(files)

    runner.sources = sources
    runner.cid_of = lambda given: cid if given == files else cid_of(given)
