"""The third tier, which ``make test-nightly`` runs part by part."""
