"""``pegel monitor``: Prometheus, Alertmanager and Grafana for a cluster that is running."""
