"""Three copies of the schema registry take changes while they and the brokers fail."""
