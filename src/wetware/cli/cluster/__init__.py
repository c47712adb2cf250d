"""The subcommands of `ww cluster`, and the checks that `ww doctor` runs on a cluster."""
