"""Balances partitions over brokers: a pure planner, and the execution of its plans."""
