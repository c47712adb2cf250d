"""The process types that nodes, clients and guests share: spawn arguments, status and exit reasons."""
