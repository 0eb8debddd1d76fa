"""etcd's v3 JSON interface to locks, elections and shared state, on a node's HTTP listener."""
