"""Outbound connections: access control and dialling."""
