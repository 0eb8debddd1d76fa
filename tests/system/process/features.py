"""Uses everything that depends on an internal topic: transactions, groups and queues."""

from itertools import count

from dev.support.waiting import wait_until


class Features:
    """Creates the internal topics by using each feature once."""

    def __init__(self, client):
        self._client, self._rounds = client, count()
        client.create_topic("orders", partitions=1)
        client.admin.alter_config("group", "workers", {"share.auto.offset.reset": "earliest"})
        self.use_all()

    def use_all(self):
        """Each reader has to continue where it left off in the previous round."""
        client, value = self._client, b"%d" % next(self._rounds)
        with client.producer(transactional_id="shop") as producer, producer.transaction():
            producer.send("orders", value)
        with client.consumer(
            "orders", group="billing", offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            assert next(consumer).value == value
            consumer.commit()
        with client.queue("orders", group="workers") as queue:
            for job in queue:
                assert job.value == value
                queue.stop()

    def wait_until_in_sync(self):
        def is_in_sync():
            topics = self._client.admin.list_topics(internal=True)
            return all(len(p.isr) == len(p.replicas) for t in topics for p in t.partitions)

        wait_until(is_in_sync, "all replicas are in sync")
