"""Utilities shared by several packages. They import nothing from wetware except `wetware.errors`."""
