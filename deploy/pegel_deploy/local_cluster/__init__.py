"""``pegel up``, and the commands that change the cluster that it runs."""
