"""Programs as the manual's readers would write them, which ``test_programs.py`` runs."""
