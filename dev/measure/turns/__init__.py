"""Measures the longest turn of the event loop that each request causes on a large node."""
