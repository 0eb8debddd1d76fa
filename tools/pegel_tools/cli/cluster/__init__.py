"""``pegel cluster``."""
