"""A view with one producer for the whole process."""

from confluent_kafka import Producer
from django.conf import settings
from django.http import HttpResponse

producer = Producer({"bootstrap.servers": settings.KAFKA_BOOTSTRAP_SERVERS})


def vote(request, choice):
    producer.produce("votes", choice)
    return HttpResponse(status=503 if producer.flush(60) else 202)
