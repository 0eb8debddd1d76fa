"""What operators run: the command line, health checks, balancing and the exporter."""
