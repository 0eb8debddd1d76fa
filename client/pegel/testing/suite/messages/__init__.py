"""What requests and responses mean, how they are translated, and which of them fail. Pure."""
