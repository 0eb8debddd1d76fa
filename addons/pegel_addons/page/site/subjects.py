"""The page's requests about the subjects of a schema registry.

The page has one login for the registry, whoever looks at it. So a viewer sees a subject only with
the right to describe its topic, which is also the rule of Pegel's registry.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping

from pegel.client import AsyncClient
from pegel.errors import AuthorizationError, InvalidTopicError, TopicNotFoundError
from pegel.schemas.reader import Schemas
from pegel.schemas.registry import Registry
from pegel_addons.page.site.arguments import INT_MAX, ArgumentError, Arguments
from pegel_addons.page.site.schema_diff import LINES_MAX, compare, schema_lines

TIMEOUT = 10.0
# Subjects in one response; a search finds the others.
SUBJECTS_MAX = 200


async def subjects(schemas: Schemas, client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """Those whose names contain ``text``, each with its topic if there is one."""
    text = given.text("text", "").lower()
    names = sorted(name for name in await schemas.ask(Registry.subjects) if text in name.lower())
    topics = {topic.name for topic in await client.admin.list_topics(timeout=TIMEOUT)}
    shown = names[:SUBJECTS_MAX]
    others = sorted({_topic_of(name) for name in shown} - topics)
    allowed = await asyncio.gather(*(_may_describe(client, topic) for topic in others))
    hidden = {topic for topic, is_allowed in zip(others, allowed, strict=True) if not is_allowed}
    return {
        "subjects": [
            {"subject": name, "topic": _topic_of(name) if _topic_of(name) in topics else None}
            for name in shown
            if _topic_of(name) not in hidden
        ],
        "more": len(names) > len(shown),
    }


async def subject(schemas: Schemas, client: AsyncClient, given: Arguments) -> Mapping[str, object]:
    """A ``version``, by default the latest, compared with ``base``, by default the one before."""
    name = given.text("subject")
    if not await _may_describe(client, _topic_of(name)):
        raise ArgumentError(f"this subject needs the right to describe the topic {_topic_of(name)}")

    def look_up(registry: Registry) -> Mapping[str, object]:
        versions = registry.versions(name)
        number = given.number("version", max(versions, default=1), least=1, most=INT_MAX)
        previous = max((each for each in versions if each < number), default=number)
        base_number = given.number("base", previous, least=1, most=INT_MAX)
        shown = registry.version(name, number)
        base = shown if base_number == number else registry.version(name, base_number)
        before, after = schema_lines(base.text), schema_lines(shown.text)
        return {
            "versions": versions,
            "level": registry.level(name),
            "version": number,
            "base": base_number,
            "id": shown.id,
            "type": shown.kind,
            "lines": compare(before, after),
            "cut": max(len(before), len(after)) > LINES_MAX,
            "references": [
                *(["removed", *each] for each in base.references if each not in shown.references),
                *(["same" if r in base.references else "added", *r] for r in shown.references),
            ],
        }

    return await schemas.ask(look_up)


def _topic_of(subject: str) -> str:
    return re.sub(r"(?<=.)-(key|value)\Z", "", subject)


async def _may_describe(client: AsyncClient, topic: str) -> bool:
    """Brokers check the right first, so this works for topics that do not exist too."""
    try:
        await client.admin.describe_topic(topic, timeout=TIMEOUT)
    except AuthorizationError:
        return False
    except (TopicNotFoundError, InvalidTopicError):
        pass
    return True
