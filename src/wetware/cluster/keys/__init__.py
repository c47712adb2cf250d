"""Identities and keys, and the files that store them."""
