"""Finds damage in the files of a log."""
