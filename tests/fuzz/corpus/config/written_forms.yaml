version: "1"
pipelines:
  - Name: a
    source: {dsn: host=a, publication: "$${env:A}", connectTimeoutMs: PT1M5S, create_slot: Yes}
    outbox: {tables: "a, b"}
    kafka: {bootstrap_servers: [a:1, b:2]}
    limits: {in_flight_bytes_max: 1.5MiB, in_flight_records_max: 1e+06}
