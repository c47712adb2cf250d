"""The I/O-free parts of a member around the consensus core. Start reading at `member`."""
