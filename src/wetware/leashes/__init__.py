"""Leashes: revocable proxies that enforce a call policy, record calls and request approval."""
