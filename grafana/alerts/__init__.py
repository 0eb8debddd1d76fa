"""The alerts, from which ``python -m grafana.generate`` writes ``prometheus/rules/alerts.yml``.

Prometheus cannot see an increase before a series' first sample, such as just after a broker
started; ``unless … offset`` adds the first value. A node that is cut off still reports the
partitions that it led; ``unless pegel_metadata_outdated`` leaves it out.
"""
