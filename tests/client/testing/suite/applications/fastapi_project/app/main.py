"""A service whose producer and consumer live as long as the application."""

import asyncio
import os
from contextlib import asynccontextmanager

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from fastapi import FastAPI

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
shipped = []


async def ship(consumer):
    async for order in consumer:
        shipped.append(order.value.decode())
        await consumer.commit()


@asynccontextmanager
async def lifespan(app):
    consumer = AIOKafkaConsumer("orders", bootstrap_servers=BROKERS, group_id="shipping")
    async with AIOKafkaProducer(bootstrap_servers=BROKERS) as app.state.producer, consumer:
        shipping = asyncio.create_task(ship(consumer))
        yield
        shipping.cancel()


app = FastAPI(lifespan=lifespan)


@app.post("/orders/{item}", status_code=202)
async def order(item: str):
    await app.state.producer.send_and_wait("orders", item.encode())
