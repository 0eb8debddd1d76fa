"""``pegel groups``."""
