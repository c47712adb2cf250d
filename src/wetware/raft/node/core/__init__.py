"""The parts of a member that build on the consensus core but do no I/O. Start with `member.py`."""
