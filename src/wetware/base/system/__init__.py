"""The host's operating system: private files and directories, locks, CPUs and local commands.

Two files protect the host from its guests. `host_paths.py` opens paths without following a link that a guest
could have made, and `private_paths.py` lists the directories that cannot be granted.

`private_directory.py` and `secret_files.py` create what only the user may access, and `scratch.py` temporary
files. `locks.py` and `range_locks.py` lock files. `cpus.py` counts the usable CPUs, within a container's
limits (`control_groups.py`). `process_group.py` runs a local command, `compilers.py` finds compilers, and
`linux.py` has the system calls that Python lacks.
"""
