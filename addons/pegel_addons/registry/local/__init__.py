"""The schema registry of ``pegel up``."""
