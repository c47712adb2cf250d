"""The rewrites that are applied to a module before it is compiled."""
