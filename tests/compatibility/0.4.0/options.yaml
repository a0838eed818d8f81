# Every option that release 13f0b04d added. It is only checked, never run.
version: 1
pipelines:
  - name: streamed
    source: {dsn: host=127.0.0.1 dbname=shop, slot: streamed}
    delivery: {receipts: auto, on_missed_rows: send, order_by: number}
    nats: {servers: 127.0.0.1, domain: hub, id_header: id}
  - name: local
    source: {dsn: host=127.0.0.1 dbname=stock, slot: local}
    outbox: {skip_replicated: true}
    kafka: {bootstrap_servers: "127.0.0.1:9092"}
  - name: polled
    source:
      dsn: host=127.0.0.1 dbname=billing
      slot: polled
      mode: polling
      polling:
        status_column: status
        waiting_values: [PENDING, RETRY]
        sent_value: SENT
        sent_column: sent_at
    webhook: {url: "https://127.0.0.1/events", delivered_statuses: [409], rate_max: 100}
