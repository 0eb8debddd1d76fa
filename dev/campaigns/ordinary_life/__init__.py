"""A cluster with TLS, everyday events, and Prometheus servers that must raise no alert."""
