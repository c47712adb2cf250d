"""The command `curl`, for HTTP and HTTPS. `/usr/bin/curl` calls `command.main`.

Source: the manual page curl(1), which also lists the exit codes.
"""
