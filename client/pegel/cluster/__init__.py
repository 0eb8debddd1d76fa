"""Connections to a cluster, and what the client knows of it: brokers, leaders, coordinators."""
