"""Reads, awaits, saves and deletes what the cluster stores for one test."""
