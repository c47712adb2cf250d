"""Turns bytes into a compiled program: content identifiers, inspection, compilation and caches."""
