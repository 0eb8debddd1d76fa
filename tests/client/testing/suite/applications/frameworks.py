"""Applications of frameworks, with the fixture's ready-made settings, without and with a login."""

import asyncio

import pytest


@pytest.fixture(params=["anonymous", "user"])
def settings(kafka, request):
    kafka.write("orders", b"tea", b"milk")
    return kafka.user("alice") if request.param == "user" else kafka


def test_faststream(kafka, settings):
    from faststream import AckPolicy
    from faststream.kafka import KafkaBroker

    broker = KafkaBroker(**settings.faststream())

    @broker.subscriber(
        "orders", group_id="billing", auto_offset_reset="earliest", ack_policy=AckPolicy.ACK
    )
    @broker.publisher("invoices")
    async def bill(order: bytes) -> bytes:
        return order.upper()

    async def run():
        async with broker:
            await broker.start()
            await kafka.until_done("billing")

    asyncio.run(run())
    assert [record.value for record in kafka.read("invoices")] == [b"TEA", b"MILK"]


def test_faust(kafka, settings):
    import faust

    billed = []

    async def run():
        app = faust.App("billing", **settings.faust(web_enabled=False, value_serializer="raw"))

        @app.agent(app.topic("orders"))
        async def bill(orders):
            async for order in orders:
                billed.append(order)

        app.finalize()
        async with app:
            await kafka.until_done("billing")

    asyncio.run(run())
    assert billed == [b"tea", b"milk"]
