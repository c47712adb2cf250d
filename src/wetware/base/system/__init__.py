"""The host's operating system: private files and directories, locks, CPUs and local commands."""
