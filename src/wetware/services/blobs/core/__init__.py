"""The parts of the blob store that do no I/O."""
