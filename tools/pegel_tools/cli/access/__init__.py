"""``pegel users``, ``rights``, ``quotas`` and ``certificates``."""
