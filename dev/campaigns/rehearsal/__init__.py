"""`make hosts SYSTEMD=1`: follows the manual on hosts with a live systemd."""
