"""``make tool NAME=aged``: a cluster with a long history, tested under load and faults."""
