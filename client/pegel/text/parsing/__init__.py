"""Parses values as people type them, with one parser per type for commands, files and pages.

Pure. Unambiguous input is accepted; anything else raises ValueError with a message that quotes the
value and says what to write instead.
"""
