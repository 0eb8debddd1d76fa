"""One run of ``pegel bench``: its rounds and workers, and what precedes and follows a load."""
