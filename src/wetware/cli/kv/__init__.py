"""The subcommands of `ww kv`."""
