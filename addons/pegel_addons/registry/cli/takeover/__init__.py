"""Checks a takeover beforehand: ``survey`` finds the differences, ``check`` reads and prints."""
