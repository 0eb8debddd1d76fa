"""``pegel topics``."""
