"""Looks for damaged replicas, and copies them again from intact ones."""
