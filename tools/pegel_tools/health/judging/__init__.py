"""Finds the problems in facts about a cluster. Begin with ``verdict.py``."""
