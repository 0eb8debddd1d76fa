"""TLS, as a network that wraps another."""
