# Every option that release 6409c65 added. It is only checked, never run.
version: 1
pipelines:
  - name: tenants
    source:
      dsn: host=127.0.0.1 dbname=shop
      slot: tenants
      streaming: true
      streaming_bytes_max: 32MiB
    outbox:
      tables: ["tenant_*.outbox"]
      exclude_tables: [tenant_template.outbox]
      source_headers: true
    kafka:
      bootstrap_servers: 127.0.0.1:9092

  - name: polled
    source:
      dsn: host=127.0.0.1 dbname=shop
      mode: polling
      polling: {channel: new_events}
    kafka:
      bootstrap_servers: 127.0.0.1:9092
