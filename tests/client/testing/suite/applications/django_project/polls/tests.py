"""The application's own tests."""

import pytest
from django.conf import settings

import pegel
from polls import tasks
from polls.models import Vote


@pytest.mark.parametrize("choice", ["tea", "coffee", "water"])
def test_a_vote_is_published(client, kafka, choice):
    assert client.post(f"/vote/{choice}/").status_code == 202
    assert [record.value.decode() for record in kafka.read("votes")] == [choice]


@pytest.mark.django_db(transaction=True)
def test_a_vote_is_counted(client, kafka):
    def work():
        with pegel.Client(settings.KAFKA_BOOTSTRAP_SERVERS) as worker:
            worker.work("votes", tasks.count, group="counting")

    client.post("/vote/milk/")
    with kafka.running(work):
        kafka.wait_until_done("counting")
    assert Vote.objects.get().choice == "milk"
