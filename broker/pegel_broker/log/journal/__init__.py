"""Makes appends durable: one journal for all logs of a directory. Begin with ``journal.py``."""
