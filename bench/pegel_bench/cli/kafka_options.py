"""What to write instead of the options of ``kafka-producer-perf-test``."""

from __future__ import annotations

from collections.abc import Collection, Iterable

# The settings of Kafka's producer, and the fields of the options that they stand for.
PRODUCER_SETTINGS = {
    "acks": "acks",
    "batch.size": "batch_bytes",
    "compression.type": "compression",
    "linger.ms": "linger_ms",
}
_RENAMED = {
    "--num-records": "--records",
    "--record-size": "--record-bytes",
    "--throughput": "--rate",
    "--producer.config": "--producer-config",
    "--bootstrap-server": "--bootstrap",
    "bootstrap.servers": "--bootstrap",
    **{setting: f"--{name.replace('_', '-')}" for setting, name in PRODUCER_SETTINGS.items()},
}
_UNNEEDED = {
    "--topic": "the bench creates a topic of its own",
    "--producer-props": "give each setting as an option",
}


def advice_for(words: Iterable[str], flags: Collection[str]) -> dict[str, str]:
    """Advice for each of Kafka's names among ``words``, for a command that has these flags."""
    advice = {name: f"write {flag}" for name, flag in _RENAMED.items() if flag in flags}
    advice |= {name: f"leave it out: {reason}" for name, reason in _UNNEEDED.items()}
    names = (word.partition("=")[0] for word in words)
    return {name: advice[name] for name in names if name in advice}
