"""The network interface, with host names and ports, and plain HTTP for threads."""
