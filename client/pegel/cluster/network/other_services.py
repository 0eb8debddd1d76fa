"""Recognises other services on a port where a client expected a broker."""

from __future__ import annotations

from pegel.protocol.api_keys import ApiKey

# The start of an HTTP response, read as a frame size.
HTTP = int.from_bytes(b"HTTP", "big")

_PORT_ADVICE = "clients use the port of a broker (9092 with `pegel up`)"
IS_HTTP = f"is an HTTP port, such as that of a node's page and metrics; {_PORT_ADVICE}"
IS_CONTROLLER = f"is the port of a controller; {_PORT_ADVICE}"
# All that a controller offers to Kafka's clients.
CONTROLLER_APIS = (ApiKey.API_VERSIONS, ApiKey.DESCRIBE_CLUSTER)
