"""The client's recipes can be run twice, and in a group the second run repeats no record."""

from __future__ import annotations

import pytest

import pegel
from dev.support.manual import PAGES
from dev.support.page_steps import Save, steps
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.ci, pytest.mark.process]


def test_each_recipe_runs_twice(monkeypatch):
    page = (PAGES / "guides" / "python-client.md").read_text()
    recipes = [step for step in steps(page) if isinstance(step, Save)]
    new_consumer, leave = pegel.Client.consumer, pegel.Consumer.__exit__
    groups, positions = [], {}

    def in_a_group(client, *topics, group=None, **options):
        groups.append(group or recipe.name)
        return new_consumer(client, *topics, group=groups[-1], **options)

    def note_positions(consumer, *error):
        positions.update({tp: consumer.position(tp) for tp in consumer.assignment})
        leave(consumer, *error)

    monkeypatch.setattr(pegel.Consumer, "__exit__", note_positions)
    checked = 0
    with (
        LocalCluster(brokers=1, settings=PATIENT) as cluster,
        pegel.Client(cluster.bootstrap) as it,
    ):
        for recipe in recipes:
            code = recipe.text.replace("localhost:9092", cluster.bootstrap)
            if "group=" not in code:
                exec(code, {})
                exec(code, {})
            if "client.consumer(" not in code or "consumer.seek" in code:
                continue
            with monkeypatch.context() as patch:
                patch.setattr(pegel.Client, "consumer", in_a_group)
                for _ in range(2):
                    positions.clear()
                    exec(code, {})
                    committed = it.admin.group_offsets(groups[-1])
                    read = {tp: offset for tp, offset in positions.items() if offset}
                    assert read, recipe.line
                    assert {tp: committed[tp].offset for tp in read} == read, recipe.line
            checked += 1
    assert checked >= 6
