"""What the bench, chaos and soak have in common: options, progress lines and processes."""
