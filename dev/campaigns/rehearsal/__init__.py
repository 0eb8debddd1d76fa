"""`make hosts SYSTEMD=1`: follows the deployment page on hosts with a live systemd."""
