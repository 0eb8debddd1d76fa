"""Programs that use a consumer group as applications do, with the options that they choose."""
