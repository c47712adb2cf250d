"""Inspects and compiles programs in confined processes, and caches the code."""
