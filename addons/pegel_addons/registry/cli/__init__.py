"""The schema registry on the command line: its option, and `pegel produce` with a schema."""
