"""Finds and fetches the packages of Python programs and sandboxes, by running the host's pip."""
