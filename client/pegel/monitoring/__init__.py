"""What the brokers' metrics and the operators' tools must compute in the same way."""
