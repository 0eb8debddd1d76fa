"""What backups and the mirror share: both copy topics with their settings, at a limited rate."""
