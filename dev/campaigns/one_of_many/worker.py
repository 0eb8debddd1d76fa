"""One copy of a program like cron: whoever has the lock does the next run, step by step.

It trusts the fencing token alone and never looks whether the lock is lost: what a paused copy still
writes has to be refused by the topic. Prints a line for each acknowledged or refused record.
"""

from __future__ import annotations

import os
import random
import sys
import time

import pegel
from dev.campaigns.one_of_many.journal import LOCK, STEPS, TOPIC, Entry, Journal

# Seconds: short, so that tests need not wait for a dead owner; and how long a step takes.
TTL = 2.0
STEP = 0.05


class Copy:
    """Its journal is what it has read of the topic so far."""

    def __init__(self, client: pegel.Client, name: str) -> None:
        self._client, self._name = client, name
        self._journal = Journal()
        self._log = client.consumer(partitions=[(TOPIC, 0)], offset_reset="earliest")

    def run(self, token: int) -> None:
        """Do what is left of the run that an earlier owner has begun, or the next one.

        The first record comes after everything that earlier owners have written.
        """
        begin = self._write(token, -1, -1)
        while self._journal.end <= begin:
            batch = self._log.next_batch(timeout=1)
            for value in [] if batch is None else batch.values:
                self._journal.add(Entry.from_bytes(value))
        number, step = self._journal.next
        for each in range(step, STEPS):
            time.sleep(random.uniform(0, 2 * STEP))  # the work
            self._write(token, number, each)

    def _write(self, token: int, run: int, step: int) -> int:
        value = Entry(token, self._name, run, step).to_bytes()
        where = self._client.send(TOPIC, value, headers=[("fencing-token", b"%d" % token)])
        print(f"acknowledged {value.decode()}", flush=True)
        return where.offset


def main(bootstrap: str) -> None:
    with pegel.Client(bootstrap) as client:
        copy = Copy(client, f"process {os.getpid()}")
        while True:
            try:
                with client.lock(LOCK, ttl=TTL) as lock:
                    copy.run(lock.token)
            except pegel.LockLostError:
                print("lost", flush=True)
            except pegel.RecordFencedError:
                print("refused", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
