"""The changes that are made to CPython and its libc when the interpreter is built."""
