"""Corrects offsets and transactions after a power cut or an unclean election has cut logs short."""
