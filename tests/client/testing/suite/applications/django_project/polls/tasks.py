"""Handlers that import their models at the top. The vote "outage" breaks the connection."""

from asgiref.sync import sync_to_async
from django.db import connection

from polls.models import Vote


def count(job):
    Vote.objects.create(choice=job.value.decode())
    if job.value == b"outage":
        connection.connection.close()


async def count_async(job):
    await sync_to_async(count)(job)
