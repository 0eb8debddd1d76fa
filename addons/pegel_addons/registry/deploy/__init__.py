"""The schema registry on hosts, on Kubernetes and in the image."""
