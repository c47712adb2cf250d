"""Calls of Python functions and objects in another process: the proxies, and the objects behind them."""
