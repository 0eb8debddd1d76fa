"""Asks a cluster for the facts that are judged and explained, and notes what it cannot learn."""
