"""Whom ``pegel monitor`` scrapes, and where its alerts go."""

import pytest
import yaml

from pegel_deploy.local_cluster.layout import BOTH, OBSERVER, Layout, NodeLayout
from pegel_deploy.monitor import configuration, discovery, own_files
from pegel_deploy.monitor.processes import MonitorError


def test_a_removed_broker_is_scraped_only_while_it_votes(tmp_path, monkeypatch):
    roles = {1: BOTH, 2: OBSERVER, 3: OBSERVER}
    Layout("c", {n: NodeLayout((0, 0, n), role) for n, role in roles.items()}).save(tmp_path)
    monkeypatch.setattr(discovery, "removed_brokers", lambda _: {1, 2})
    assert discovery.in_directory(tmp_path)([]) == ["127.0.0.1:1", "127.0.0.1:3"]
    monkeypatch.setattr(discovery, "joined_controllers", lambda _: {1: None})
    assert discovery.in_directory(tmp_path)([]) == ["127.0.0.1:3"]


def test_an_alertmanager_may_have_tls_and_a_path():
    targets = configuration.Targets([], alertmanager="https://[::1]:5/alerts")
    assert yaml.safe_load(configuration.prometheus_yml(targets))["alerting"]["alertmanagers"] == [
        {"static_configs": [{"targets": ["[::1]:5"]}], "scheme": "https", "path_prefix": "/alerts"}
    ]


RULE = "groups: [{name: größe, rules: []}]\n"


def test_own_rules_are_read_however_they_were_saved_and_loaded_beside_pegels(tmp_path):
    (folder := tmp_path / own_files.RULES).mkdir()
    for name, encoding in ("a.yml", "utf-8-sig"), ("alerts.YAML", "utf-8"), (".a.yml", "cp1252"):
        (folder / name).write_text(RULE, encoding)
    (folder / "notes.txt").write_text("no rules")
    rules = own_files.read(own_files.RULES, tmp_path)
    assert rules == {"a.yml": RULE, "alerts.YAML": RULE}
    files = configuration.compose_files(configuration.Targets([], rules=rules), desktop=True)
    assert files["prometheus/pegel-rules/a.yml"] == RULE
    loaded = yaml.safe_load(files[configuration.PROMETHEUS_FILE])["rule_files"]
    assert loaded == ["rules/*.yml", "pegel-rules/*"]


def test_own_rules_in_another_encoding_are_refused_and_none_are_needed(tmp_path):
    assert own_files.read(own_files.RULES, tmp_path) == {}
    (tmp_path / own_files.RULES).mkdir()
    (tmp_path / own_files.RULES / "a.yml").write_text(RULE, "cp1252")
    with pytest.raises(MonitorError, match=r"a\.yml is not UTF-8"):
        own_files.read(own_files.RULES, tmp_path)
