"""Processes and threads: how they start, what limits them, and how they end."""
