"""Settings, which are read once for each process."""

import os

SECRET_KEY = "only for tests"
INSTALLED_APPS = ["polls"]
ROOT_URLCONF = "mysite.urls"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3"}}
KAFKA_BOOTSTRAP_SERVERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
DATABASES["default"]["TEST"] = {"NAME": os.environ.get("TEST_DATABASE")}
