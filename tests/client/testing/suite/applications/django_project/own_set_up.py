"""A handler's module that prepares Django's settings itself, as with ``load_dotenv()``."""

import os

import django
from django.conf import settings

os.environ["KAFKA_BOOTSTRAP_SERVERS"] = "from a file"
django.setup()


def count(job):
    from polls import tasks

    assert settings.KAFKA_BOOTSTRAP_SERVERS == "from a file"
    tasks.count(job)
