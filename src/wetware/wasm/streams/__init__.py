"""A guest's standard streams and its channel to the host.

`inputs.py` and `outputs.py` have the kinds of stdin, stdout and stderr. `shared_output.py` and `sinks.py`
write to the host's own streams. `channel.py` is the pair of bounded byte queues that a guest sees as
descriptor 3, and `network.py` is the interface behind its sockets.
"""
