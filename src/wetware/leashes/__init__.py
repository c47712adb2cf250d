"""Leashes: what is handed over with rules, a record and an end."""
