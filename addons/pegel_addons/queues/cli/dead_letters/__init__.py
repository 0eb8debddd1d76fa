"""Lists dead letters, those of brokers and of workers, and sends their jobs back."""
