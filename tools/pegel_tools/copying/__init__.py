"""What backups and the mirror share: proofs of positions, rules for settings, a limited rate."""
