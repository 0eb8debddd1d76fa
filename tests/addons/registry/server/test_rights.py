"""Which ACLs of topics give which rights for subjects."""

from __future__ import annotations

import pytest

from pegel.security.acl.authorizer import Authorizer
from pegel.security.acl.rules import Operation, Pattern, Permission, Resource, Rule
from pegel_addons.registry.server.core.errors import RegistryError
from pegel_addons.registry.server.core.model import Reference, Schema, Version
from pegel_addons.registry.server.core.rights import Rights
from pegel_addons.registry.server.core.state import State

READS_ORDERS = Rule(
    resource=Resource.TOPIC,
    pattern=Pattern.LITERAL,
    name="orders",
    principal="User:alice",
    host="*",
    operation=Operation.READ,
    permission=Permission.ALLOW,
)
ALICE = Rights(Authorizer(rules=[READS_ORDERS]), "alice", "127.0.0.1")


def test_a_reader_of_a_topic_reads_its_subjects_and_what_they_refer_to() -> None:
    state = State()
    chain = ["money", "item", "orders-value", "audit"]  # each refers to the one before
    for place, subject in enumerate(chain):
        references = (Reference("name", chain[place - 1], 1),) if place else ()
        state.apply(Version(subject, 1, place + 1, Schema("AVRO", subject, references), subject))
    asked = [*chain, "orders-key", "orders-other"]
    readable = [subject for subject in asked if ALICE.may_read(state, subject)]
    assert readable == ["money", "item", "orders-value", "orders-key"]


def test_a_refusal_names_the_command_that_helps() -> None:
    with pytest.raises(RegistryError, match="`pegel rights allow alice write orders`"):
        ALICE.check(Operation.WRITE, "orders-value")
    with pytest.raises(RegistryError, match="allow alice alter-configs --cluster`"):
        ALICE.check(Operation.ALTER_CONFIGS, None)
