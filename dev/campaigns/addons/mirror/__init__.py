"""Campaigns of `pegel mirror`: ``outage``, ``move`` and ``backlog``, each a command."""
