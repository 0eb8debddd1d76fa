"""Workers of a queue as real processes, while jobs fail and workers and brokers die."""
