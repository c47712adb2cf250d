"""The subprocesses of a sandbox, and the files that they share."""
