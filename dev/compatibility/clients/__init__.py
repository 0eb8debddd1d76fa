"""Transactions of other clients, with Apache Kafka and Pegel at the same time.

A program runs each of ``client_results.SCENARIOS`` with its client, and prints a line for each: the
scenario, a tab, and "ok" or the client's name for the error. Its arguments are the bootstrap
servers and a topic with two partitions. The values that it writes begin with the scenario's name.
"""
