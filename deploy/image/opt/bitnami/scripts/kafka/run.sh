#!/bin/sh
# The start command of the image bitnami/kafka.
exec /etc/kafka/docker/run "$@"
