"""The settings that operators add to a plan: where they are kept, and how they are checked.

A node's file has two parts. The first is written anew by each run, and includes the settings for
all hosts. The second follows the line ``OWN``, belongs to the operator, and is kept.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Collection, Iterator, Mapping

from pegel.text.parsing import properties_file
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.config.synonyms import names_of, why_outranked
from pegel_broker.node.configuration import checked_config
from pegel_controller.config import broker_key
from pegel_controller.config.kinds import LONG_MAX
from pegel_controller.config.resolution import value_now
from pegel_controller.config.topic_keys import ASYNC_BROKERS, syncs_each_write
from pegel_controller.metadata import MetadataImage

SHARED_FILE = "cluster.properties"
SHARED_HEADER = """\
# Settings for all brokers of all hosts, such as log.retention.hours=720. After a change, run
# `pegel deploy plan`, which checks them, and install the files on one host after the other.

"""
OWN = "# Your own settings. They win over those above, and stay when this file is written again."
CACHING_KEY = "write.caching"
FLUSH_KEY = "log.flush.interval.messages"
# These tell nodes apart, so one value for all of them cannot be meant.
OF_ONE_NODE = frozenset(
    (
        "advertised.listeners",
        "broker.rack",
        "cluster.id",
        "controller.listener",
        *names_of("data.dir"),
        "http.listener",
        "listeners",
        *names_of("node.id"),
        "process.roles",
    )
)

# Plans up to 0.8.0 have these, with the values that are now the defaults.
_ONCE_PLANNED = {"default.replication.factor", "min.insync.replicas"}

Sections = dict[str, dict[str, str]]  # settings by the comment above them

_ALL_KEPT = "if all hosts lose power at once, every record acknowledged with acks=all is kept"
_SOME_LOST = "if all hosts lose power at once, the newest acknowledged records may be lost"
_NO_SYNC = f"""\
# --no-sync: if all hosts lose power at once, the newest acknowledged records may be lost.
{CACHING_KEY}=true
"""
_ASYNC_COMMENT = "# --async: writes do not wait for these brokers. Remove the line to undo that.\n"
# In a folder of 0.8.0, this comment tells the site's choice from a value that Kafka left behind.
_CHOICE_OF_0_8 = f"""\
# If all hosts lose power at once: with 1 (--sync), every acknowledged record is kept; with
# {LONG_MAX} (--no-sync), the newest ones may be lost.
"""
_STAMP = '# Written by `pegel deploy` (checksum {:08x}). Change nothing above "Your own settings".'
_CHECKSUM = re.compile(r"^# Written by `pegel deploy` \(checksum ([0-9a-f]{8})\)", re.MULTILINE)
# The comments right above a setting, and its line with all lines that continue it.
_ENTRY = re.compile(
    r"^(?P<comments>(?:[ \t]*[#!].*\n)*)(?P<line>[ \t]*[^#!\s](?:\\[\s\S]|[^\\\n])*\n?)",
    re.MULTILINE,
)


class PlanError(ValueError):
    """No such cluster can be planned; the text says what to do."""


def parsed(name: str, text: str) -> dict[str, str]:
    """The settings in the file ``name``. Raises PlanError."""
    try:
        return properties_file.parse(text)
    except properties_file.PropertiesError as error:
        raise PlanError(f"{name}, {error}") from None


def own_part(text: str) -> str:
    """The operator's part of a node's file."""
    return text.partition(OWN)[2].lstrip()


def write_sections(sections: Sections, own: str) -> str:
    """A node's file that ends with the operator's part."""
    planned = "\n".join(
        f"# {title}\n{properties_file.write(settings)}"
        for title, settings in sections.items()
        if settings
    )
    stamp = _STAMP.format(_checksum(properties_file.parse(planned)))
    return f"{stamp}\n\n{planned}\n{OWN}\n{own}"


def refuse_to_overwrite(name: str, before: str, after: str, instead: str) -> None:
    """Raises PlanError if somebody changed the part of ``before`` that is written anew.

    Such a change would be undone without a word, and a retention that shrinks deletes records.
    ``instead``: where it belongs.
    """
    planned = parsed(name, before.partition(OWN)[0])
    if stamp := _CHECKSUM.search(before):
        if int(stamp[1], 16) != _checksum(planned):
            raise PlanError(
                f'{name} was changed above "Your own settings", where each run overwrites it: move '
                f"your change to {instead}, and delete the first line of {name}"
            )
    elif lost := sorted(set(planned) - set(parsed(name, after)) - _ONCE_PLANNED):
        raise PlanError(
            f'{name} has {", ".join(lost)} above "Your own settings", where each run overwrites '
            f"it: move that to {instead}, or delete it"
        )


def _checksum(settings: Mapping[str, str]) -> int:
    """Of the settings alone: editors may change encodings and line ends."""
    return zlib.crc32(ascii(sorted(settings.items())).encode())


def checked(name: str, settings: Mapping[str, str]) -> NodeConfig:
    """Reads the settings as a node does when it starts. Raises PlanError with all problems."""
    try:
        return checked_config(settings)
    except NodeConfigError as error:
        raise PlanError("\n".join(f"{name}: {problem}" for problem in error.problems)) from None


def without_effect(config: NodeConfig, parts: Mapping[str, Mapping[str, str]]) -> list[str]:
    """A sentence for each of the operator's settings that does nothing, and does no harm.

    Args:
        parts: the operator's settings by the name of their file. Later ones are promised to win
            over earlier ones, and all of them over the planned settings.

    Raises:
        PlanError: that promise would be broken, because another name takes precedence.
    """
    file_of = {key: name for name, settings in parts.items() for key in settings}
    order = ["", *parts]
    found = []
    for key, winner in config.outranked.items():
        if key not in file_of:
            continue
        sentence = f"{file_of[key]}: {why_outranked(key, winner)}"
        if order.index(file_of.get(winner, "")) < order.index(file_of[key]):
            raise PlanError(f"{sentence}: write {winner} instead, or delete the line")
        found.append(sentence)
    for key in config.idle_settings:
        declared = broker_key(key)
        assert declared is not None
        found.append(f"{file_of[key]}: {key} has no effect: {declared.why}")
    return found


def for_all_hosts(text: str) -> dict[str, str]:
    """The settings in ``SHARED_FILE``. Raises PlanError."""
    found = parsed(SHARED_FILE, text)
    if misplaced := sorted(OF_ONE_NODE.intersection(found)):
        names = ", ".join(dict.fromkeys(names_of(key)[0] for key in misplaced))
        raise PlanError(
            f"{SHARED_FILE}: {', '.join(misplaced)} cannot be the same for all nodes: set {names} "
            "at the end of HOST/etc/server.properties"
        )
    return found


def common_keys(own_parts: Collection[str], shared: Mapping[str, str]) -> list[str]:
    """What all nodes have among their own settings, so that added nodes need it too."""
    if not own_parts:
        return []
    first, *others = map(properties_file.parse, own_parts)
    return sorted(
        key
        for key, value in first.items()
        if key not in OF_ONE_NODE
        and shared.get(key, value) == value
        and all(other.get(key) == value for other in others)
    )


def split_off(text: str, keys: Collection[str]) -> tuple[str, str]:
    """The lines of these keys with the comments right above them, and the rest of the text."""
    taken: list[str] = []

    def take(entry: re.Match[str]) -> str:
        if _key(entry) not in keys:
            return entry[0]
        taken.append(_ended(entry[0]))
        return ""

    rest = _ENTRY.sub(take, text)
    return "".join(taken), rest


def with_lines(text: str, lines: str) -> str:
    return _ended(text) + lines if lines else text


def exceptions(own_by_node: Mapping[str, Mapping[str, str]]) -> Iterator[str]:
    """A sentence for each setting in which nodes differ from those for all hosts."""
    keys = {key for own in own_by_node.values() for key in own} - OF_ONE_NODE
    for key in sorted(keys):
        names = [name for name, own in own_by_node.items() if key in own]
        yield (
            f"{key} has a value of its own in {', '.join(names)}. If all brokers should have the "
            f"same, set it in {SHARED_FILE} alone"
        )


def with_sync(text: str, sync: bool | None) -> str:
    """The operator's settings with the choice of ``--sync`` or ``--no-sync``, or as before."""
    flush_lines, without_flush = split_off(text, [FLUSH_KEY])
    flushes_each = properties_file.parse(flush_lines).get(FLUSH_KEY, "").strip() == "1"
    if _CHOICE_OF_0_8 in flush_lines and f"{FLUSH_KEY}={LONG_MAX}\n" in flush_lines:
        text = without_flush
        sync = False if sync is None else sync
    if sync is None:
        return text
    if sync:
        return split_off(text, [CACHING_KEY])[1]
    _, rest = split_off(text, [CACHING_KEY, FLUSH_KEY] if flushes_each else [CACHING_KEY])
    return with_lines(rest, _NO_SYNC)


def async_brokers(text: str) -> set[int]:
    """The ids that the operator's settings name in ``async.brokers``."""
    items = properties_file.parse(text).get(ASYNC_BROKERS, "").split(",")
    return {int(item) for item in items if item.strip().isdecimal()}


def with_async(text: str, ids: Collection[int]) -> str:
    """The operator's settings with these brokers as ``async.brokers``."""
    lines = f"{_ASYNC_COMMENT}{ASYNC_BROKERS}={','.join(map(str, sorted(ids)))}\n"
    return with_lines(split_off(text, [ASYNC_BROKERS])[1], lines)


def power_failure(nodes: Collection[NodeConfig]) -> str:
    """What a power failure of the whole site costs these nodes."""
    if all(map(_syncs_by_default, nodes)):
        return _ALL_KEPT
    return f"{_SOME_LOST} ({CACHING_KEY}=true); --sync keeps them"


def _syncs_by_default(node: NodeConfig) -> bool:
    caching, flush = (
        value_now(MetadataImage(), node.settings, k) for k in (CACHING_KEY, FLUSH_KEY)
    )
    return syncs_each_write(caching, flush)


def _key(entry: re.Match[str]) -> str:
    return next(iter(properties_file.parse(entry["line"])), "")


def _ended(text: str) -> str:
    return text if not text or text.endswith("\n") else f"{text}\n"
