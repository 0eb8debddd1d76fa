"""``pegel explain`` and ``exporter``."""
