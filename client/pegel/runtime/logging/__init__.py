"""The lines that nodes and clients write about themselves."""
