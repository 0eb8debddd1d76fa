"""Shared state on a broker: reads, sessions and watches, answered from the metadata it follows."""
