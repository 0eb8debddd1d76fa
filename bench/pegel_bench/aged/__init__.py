"""The former place of ``dev.campaigns.aged``, which is not installed."""
