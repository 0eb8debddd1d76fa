"""Translates the variables of the image `wurstmeister/kafka` into those of `apache/kafka`."""

from __future__ import annotations

import re

from pegel.text.parsing.addresses import write_address
from pegel_deploy.image.conventions import ContainerError, Host, Variables

# Commands whose output is the value of a variable, unless that is set.
_VALUE_COMMANDS = {"BROKER_ID_COMMAND": "KAFKA_BROKER_ID", "RACK_COMMAND": "KAFKA_BROKER_RACK"}
# Commands whose output replaces _{NAME} in other variables.
_PLACEHOLDER_COMMANDS = ("HOSTNAME_COMMAND", "PORT_COMMAND")
_DEFAULT_PORT = "9092"


def translate(variables: Variables, host: Host) -> dict[str, str]:
    """Raises ContainerError."""
    found = dict(variables)
    if found.get("CUSTOM_INIT_SCRIPT"):
        raise ContainerError(
            "CUSTOM_INIT_SCRIPT is set, but this image has no server.properties that it could "
            "change: use variables for settings, and `command` for anything else"
        )
    for command, name in _VALUE_COMMANDS.items():
        if found.get(command) and not found.get(name):
            found[name] = _output(command, found, host)
    for command in filter(found.get, _PLACEHOLDER_COMMANDS):
        output = _output(command, found, host)
        found = {name: value.replace(f"_{{{command}}}", output) for name, value in found.items()}
        if command == "HOSTNAME_COMMAND" and not found.get("KAFKA_LISTENERS"):
            found.setdefault("KAFKA_ADVERTISED_HOST_NAME", output)
    _name_listeners(found)
    separator = found.pop("KAFKA_CREATE_TOPICS_SEPARATOR", ",")
    if topics := found.get("KAFKA_CREATE_TOPICS"):
        found["KAFKA_CREATE_TOPICS"] = _declared_topics(topics, separator)
    return found


def _output(command: str, found: Variables, host: Host) -> str:
    if re.search(r"\bdocker\s", found[command]):
        raise ContainerError(
            f"{command} calls docker, which is not part of this image: write the value itself"
        )
    output = host.run(found[command]).strip()
    if not output:
        raise ContainerError(
            f"{command} has printed nothing: correct it, or write the value itself"
        )
    return output


def _name_listeners(found: dict[str, str]) -> None:
    """Before Kafka 3.0, a host and a port could stand for a listener."""
    port = found.pop("KAFKA_PORT", "")
    if not port.isdecimal():  # Kubernetes sets it to tcp://…, if a service is called kafka
        port = _DEFAULT_PORT
    bound_host = found.pop("KAFKA_HOST_NAME", "")
    advertised_host = found.pop("KAFKA_ADVERTISED_HOST_NAME", "")
    advertised_port = found.pop("KAFKA_ADVERTISED_PORT", "")
    if found.get("KAFKA_ADVERTISED_LISTENERS"):
        return
    if not found.get("KAFKA_LISTENERS"):
        found["KAFKA_LISTENERS"] = f"PLAINTEXT://{write_address(bound_host, int(port))}"
    if advertised_host or advertised_port:
        address = ":".join((advertised_host or bound_host, advertised_port or port))
        found["KAFKA_ADVERTISED_LISTENERS"] = f"PLAINTEXT://{address}"


def _declared_topics(text: str, separator: str) -> str:
    """``NAME:PARTITIONS:REPLICAS:POLICY`` is Pegel's notation, but for separator and brackets."""
    # In Compose files, people write a line break as the shell does.
    characters = "\n" if "\\n" in separator else separator or ","
    entries = re.split(f"[{re.escape(characters)}]", text)
    both = r":((?:compact|delete),(?:compact|delete))$"
    return ",".join(re.sub(both, r":cleanup.policy=[\1]", entry.strip()) for entry in entries)
