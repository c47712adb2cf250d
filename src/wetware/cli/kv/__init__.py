"""The subcommands of `ww kv`.

`commands.py` is the group, `members.py` has `status` and `remove`, and `backup.py` has `backup` and
`restore`.
"""
