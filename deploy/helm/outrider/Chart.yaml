apiVersion: v2
name: outrider
description: Relays committed rows of a PostgreSQL outbox table to a broker or a webhook
type: application
# The release number of the whole project: cmake/version.cmake reads it here.
version: 0.7.0
appVersion: "0.7.0"
keywords: [outbox, postgresql, kafka, rabbitmq, sqs, nats, webhook, cdc]
