"""Transactions of other clients, with Apache Kafka and Pegel at the same time: ``make clients``.

A program runs each of ``SCENARIOS`` with its client, and prints a line for each: the scenario, a
tab, and "ok" or the client's name for the error. Its arguments are the bootstrap servers and a
topic with two partitions. The values that it writes begin with the scenario's name.
"""

from __future__ import annotations

# The number of its records that read_committed consumers must get; None: if it says ok.
SCENARIOS = {
    "commit": 4,
    "abort": 0,
    "offsets": 2,
    "too late": 0,
    "replaced": 0,
    "timeout above the maximum": 0,
}
