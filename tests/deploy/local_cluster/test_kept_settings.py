"""A start of ``pegel up`` without an earlier --set deletes no data."""

import pytest

from pegel_deploy.local_cluster.kept_settings import kept_settings, with_kept_settings


@pytest.mark.parametrize(
    ("key", "protective", "other"),
    [
        ("log.retention.ms", "-1", "1000"),
        ("log.retention.hours", "169", "168"),
        ("log.retention.minutes", "-1", "5"),
        ("log.cleanup.policy", "compact", "compact,delete"),
        ("log.cleanup.policy", "", "delete"),
        ("log.cleaner.enable", "false", "true"),
        ("log.cleaner.min.compaction.lag.ms", "1", "0"),
        ("offsets.retention.minutes", "99999", "typo"),
    ],
)
def test_only_a_value_that_keeps_more_than_the_default_stays(key, protective, other):
    assert kept_settings([{}, {key: other}, {key: protective}], ()) == [f"{key}={protective}"]
    assert kept_settings([{key: other}], ()) == []


def test_a_setting_is_named_at_each_start_until_it_is_set_in_any_unit(capsys):
    nodes = [{"log.retention.ms": "-1", "num.partitions": "3"}]
    assert with_kept_settings(nodes, ["log.retention.hours=1"]) == ("log.retention.hours=1",)
    assert not capsys.readouterr().err
    assert with_kept_settings(nodes, ["a=b"]) == ("log.retention.ms=-1", "a=b")
    assert "keeping log.retention.ms=-1" in capsys.readouterr().err
