"""Adapters that give agent frameworks sandboxed Python. Each module requires its framework."""
