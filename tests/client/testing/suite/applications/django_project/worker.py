"""A worker that has not imported Django when it starts."""

import os

import pegel


def count(job):
    from polls import tasks

    tasks.count(job)


if __name__ == "__main__":
    with pegel.Client(os.environ["KAFKA_BOOTSTRAP_SERVERS"]) as client:
        client.work("votes", count, group="counting", attempts=1)
