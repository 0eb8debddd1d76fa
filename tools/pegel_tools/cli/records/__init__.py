"""``pegel produce``, ``consume`` and ``transactions``."""
