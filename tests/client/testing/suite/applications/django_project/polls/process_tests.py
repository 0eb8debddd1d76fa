"""A test whose worker has a child process, which can share the test database only as a file."""

import os

import pytest

import pegel
from polls import tasks
from polls.models import Vote


@pytest.mark.django_db(transaction=True)
def test_a_vote_is_counted_or_refused(kafka, caplog):
    def work():
        with pegel.Client(kafka.bootstrap) as worker:
            worker.work("votes", tasks.count, group="counting", processes=1, attempts=1)

    kafka.write("votes", b"milk")
    with kafka.running(work):
        kafka.wait_until_done("counting")
    expected = (1, False) if os.environ["TEST_DATABASE"] else (0, True)
    assert (Vote.objects.count(), "RuntimeError" in caplog.text) == expected
