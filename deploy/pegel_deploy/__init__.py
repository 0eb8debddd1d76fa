"""The ways to start a cluster: on this machine, on hosts, in containers and on Kubernetes."""
