"""What the commands have in common: options, logging in, output, help and signals."""
