"""``pegel monitor`` loads changed rules while it runs, and leaves out the alerts that are off."""

import json
from contextlib import closing

import pytest
import yaml
from click.testing import CliRunner

from dev.support.prometheus import alert_rules, tool
from pegel.runtime.networks.free_ports import Ports
from pegel_deploy.monitor import built_in_rules, command, configuration, own_rules, programs
from pegel_deploy.monitor.processes import MonitorError, Processes, fetch
from pegel_deploy.monitor.reloading import Prometheus, RuleWatcher
from pegel_deploy.monitor.stack import Cluster, Stack


def alerts_in(text):
    return [rule for group in yaml.safe_load(text)["groups"] for rule in group["rules"] or ()]


def rule_file(alert, expression="up == 0"):
    rules = [{"alert": alert, "expr": expression}]
    return yaml.safe_dump({"groups": [{"name": "own", "rules": rules}]})


@pytest.mark.ci
def test_each_alert_can_be_left_out_alone():
    every = alert_rules()
    for off in every:
        text = built_in_rules.files([off["alert"]])["prometheus/rules/alerts.yml"]
        kept = yaml.load(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))["groups"]
        assert [r for group in kept for r in group["rules"]] == [r for r in every if r is not off]


@pytest.mark.parametrize("docker", ["desktop", "engine"])
def test_compose_leaves_the_alerts_out(tmp_path, monkeypatch, docker):
    monkeypatch.chdir(tmp_path)
    line = f"--node localhost:1 --compose out --docker {docker}"
    off = "--without-alert pegelbrokerdown,LagGrowing --without-alert PegelBrokerDown"
    done = CliRunner().invoke(command.monitor, f"{line} {off}")
    assert done.exit_code == 0, done.output
    kept = alerts_in((tmp_path / "out/prometheus/rules/alerts.yml").read_text())
    missing = [rule["alert"] for rule in alert_rules() if rule not in kept]
    assert missing == ["PegelBrokerDown", "PegelLagGrowing"]


@pytest.mark.parametrize(
    ("typed", "advice"),
    [("PegelBrokerDwon", "did you mean PegelBrokerDown?"), ("x", "choose from")],
)
def test_an_unknown_alert_is_refused(typed, advice):
    done = CliRunner().invoke(command.monitor, ["--without-alert", typed])
    assert done.exit_code == 2
    assert advice in done.output


def test_a_file_that_is_being_saved_is_not_loaded():
    loaded, reads = [], iter([{"a.yml": ""}, *[{"a.yml": "new"}] * 4])
    watcher = RuleWatcher({"a.yml": "old"}, loaded.append, lambda: next(reads))
    assert [len(list(watcher.refresh())) for _ in range(3)] == [0, 1, 0]
    assert loaded == [{"a.yml": "new"}]


def test_a_file_that_cannot_be_read_is_reported_once():
    def read():
        raise MonitorError("a.yml cannot be read")

    watcher = RuleWatcher({"a.yml": "old"}, pytest.fail, read)
    (message,) = [*watcher.refresh(), *watcher.refresh()]
    assert message.endswith("the previous ones stay: a.yml cannot be read")


@pytest.mark.prometheus
@pytest.mark.parametrize("is_wrapped", [False, True])
def test_prometheus_gets_changed_rules_and_keeps_them_after_a_mistake(
    tmp_path, monkeypatch, is_wrapped
):
    program = tool("prometheus")
    if is_wrapped:
        (script := tmp_path / "wrapper").write_text(f'#!/bin/sh\n"{program}" "$@"\nexit $?\n')
        script.chmod(0o755)
        program = str(script)
    monkeypatch.setattr(programs, "find", {"prometheus": program}.get)
    monkeypatch.chdir(tmp_path)
    (work := tmp_path / "work").mkdir()
    processes, own = Processes(work, lambda: False), tmp_path / own_rules.FOLDER

    def running():
        page = fetch(f"http://{stack.prometheus}/api/v1/rules?type=alert", 10**7)
        return {r["name"] for group in json.loads(page)["data"]["groups"] for r in group["rules"]}

    try:
        with closing(Ports()) as free:
            stack = Stack(processes, work, {"prometheus": 0}, free)
            off = [rule["alert"] for rule in alert_rules()[1:]]
            nodes = [f"127.0.0.1:{free.find(1)[0]}"]
            targets = configuration.Targets(nodes, benches=(), without_alerts=off)
            list(stack.start(Cluster(targets, None)))
            watcher = RuleWatcher({}, Prometheus(processes, work, stack.prometheus).load)
            assert running() == {"PegelBrokerDown"}

            own.mkdir()
            (own / "a.yml").write_text(rule_file("First"))
            assert list(watcher.refresh()) == ["loaded your changed rules: pegel-rules/a.yml"]
            for broken in (rule_file("Second", "up =="), "groups: ["):
                (own / "a.yml").write_text(broken)
                (message,) = [*watcher.refresh(), *watcher.refresh()]
                assert "the previous ones stay: pegel-rules/a.yml: " in message
                assert running() == {"PegelBrokerDown", "First"}

            (own / "a.yml").unlink()
            (own / "b.yaml").write_text(rule_file("Third"))
            assert list(watcher.refresh()) == ["loaded your changed rules: pegel-rules/b.yaml"]
            assert running() == {"PegelBrokerDown", "Third"}
    finally:
        processes.stop()
