"""The host calls through which Python processes start, signal and wait for subprocesses."""
