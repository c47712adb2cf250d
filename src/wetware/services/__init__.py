"""The capabilities that a session can hold besides the executor, one file or folder each."""
