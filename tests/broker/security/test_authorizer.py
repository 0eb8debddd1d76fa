"""Who may act as a broker, and how often a denial is logged."""

from pegel.security.acl.rules import CLUSTER_NAME, Operation, Pattern, Permission, Resource, Rule
from pegel_broker.config.principal import BROKER
from pegel_broker.security.authorizer import LOGGED_AGAIN_AFTER, new_authorizer

SETTINGS = {"authorizer.class.name": "standard", "super.users": "User:root"}


def test_only_brokers_super_users_and_holders_of_the_right_act_for_the_cluster():
    authorizer = new_authorizer(SETTINGS.get, lambda: 0)
    cluster = Resource.CLUSTER, Pattern.LITERAL, CLUSTER_NAME
    for user, operation in ("User:a", Operation.CLUSTER_ACTION), ("User:b", Operation.ALTER):
        authorizer.rules.add(Rule(*cluster, user, "::1", operation, Permission.ALLOW))
    users = [BROKER, "User:root", "User:a", "User:b"]
    assert [user for user in users if authorizer.acts_for_cluster(user, "::1")] == users[:3]


def test_every_denial_is_counted_and_a_repeated_one_is_logged_at_intervals(caplog):
    times = iter([5, 5, 6, 5 + LOGGED_AGAIN_AFTER, 6 + LOGGED_AGAIN_AFTER])
    authorizer = new_authorizer(SETTINGS.get, times.__next__)
    for lines in 1, 1, 2, 2:
        authorizer.on_refused("User:a", "peer", "Fetch", Operation.READ, Resource.TOPIC, "t")
        assert len(caplog.records) == lines
    assert authorizer.refused == {Resource.TOPIC: 4}
