"""Imports that end in every way, while their cluster is slow, paused or dead."""
