"""Writes or reads with kafka-python 2.0: write|read BOOTSTRAP AUTHORITY USER PASSWORD TOPIC."""

import os
import sys

from kafka import KafkaConsumer, KafkaProducer, __version__
from kafka.errors import KafkaTimeoutError

assert __version__.startswith("2.0."), __version__
action, bootstrap, authority, user, password, topic = sys.argv[1:]
settings = {
    "bootstrap_servers": bootstrap,
    "security_protocol": "SASL_SSL",
    "ssl_cafile": authority,
    "sasl_mechanism": "SCRAM-SHA-512",
    "sasl_plain_username": user,
    "sasl_plain_password": password,
}
# This release does not recover if a dying broker resets a connection just before the TLS handshake.
# So the program then starts a new client, as docs/reference/clients.md advises.
if action == "write":
    producer = KafkaProducer(acks="all", retries=1000, **settings)
    for line in sys.stdin:
        try:
            producer.send(topic, line.strip().encode()).get(timeout=30)
        except KafkaTimeoutError:
            producer = KafkaProducer(acks="all", retries=1000, **settings)
            producer.send(topic, line.strip().encode()).get()
else:
    consumer = KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **settings)
    try:
        for record in consumer:
            print(record.value.decode(), flush=True)
    except ConnectionResetError:
        os.execv(sys.executable, [sys.executable, *sys.argv])
