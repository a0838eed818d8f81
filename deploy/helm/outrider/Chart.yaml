apiVersion: v2
name: outrider
description: Relays committed rows of a PostgreSQL outbox table to Kafka
type: application
version: 0.1.0
appVersion: "0.1.0"
keywords: [outbox, postgresql, kafka, cdc]
