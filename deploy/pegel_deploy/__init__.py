"""Files for the hosts that a cluster runs on."""
