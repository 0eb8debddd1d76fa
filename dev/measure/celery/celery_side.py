"""The jobs of Celery, which imports this as its app; as a program, it sends some.

As in a queue of Pegel, a job is done when it has ended, not when it begins: if its worker dies,
another one gets it.
"""

from __future__ import annotations

import os
import sys

import celery

from dev.measure.celery.measured import PREFETCH, send_at, work

app = celery.Celery("jobs", broker=os.environ.get("PEGEL_BENCH_BROKER"))
app.conf.update(
    task_acks_late=True,
    task_ignore_result=True,
    worker_prefetch_multiplier=PREFETCH,
    broker_connection_retry_on_startup=True,
)
job = app.task(name="job")(work)

if __name__ == "__main__":
    send_at(float(sys.argv[1]), int(sys.argv[2]), job.delay)
