# Every option of release 4cbaf54. Some exclude each other, so there are several pipelines.
# It is only checked, never run.
version: 1
log: {level: info, format: json}
http: {listen: "127.0.0.1:9640", token: compatibility}
control: {socket: /run/outrider/control.sock}
pipelines:
  - name: wal
    source:
      mode: wal
      dsn: host=127.0.0.1 dbname=shop
      slot: wal
      create_slot: true
      snapshot: initial
      plugin: pgoutput
      publication: wal
      create_publication: true
      connect_timeout_ms: 10000
      status_interval_ms: 5000
      confirm_interval_ms: 5
      wal_sender_timeout_ms: 30000
      silence_probe_ms: 15000
      reconnect_first_ms: 100
      reconnect_max_ms: 10000
      slot_poll_interval_ms: 250
      evict_holder_after_ms: 60000
      watch_interval_ms: 1000
      lock_timeout_ms: 10000
      read_pause_us: 2000
      heartbeat_sql: SELECT 1
      heartbeat_interval_ms: 10000
      former_partitions: [public.outbox_old]
      foreign_tables: [public.orders]
    outbox:
      tables: [public.outbox]
      headers: ["tenant:x-tenant"]
      envelope: [version]
      missing_columns: ignore
      empty_payload: tombstone
      position_headers: true
      columns:
        id: id
        event_type: event_type
        aggregate_type: aggregate_type
        aggregate_id: aggregate_id
        payload: payload
        timestamp: created_at
        partition: shard
        trace_context: trace
      messages: {prefixes: [outrider], non_transactional: true}
    route:
      router: native
      by: aggregate_type
      pattern: "(?<kind>.*)"
      replacement: "events.${kind}"
      topics_max: 1000
    kafka:
      bootstrap_servers: 127.0.0.1:9092
      properties: {security.protocol: SASL_SSL, sasl.mechanism: OAUTHBEARER}
      fatal_errors_max: 5
      oauth:
        token_file: /run/outrider/token
        extensions: {logicalCluster: one}
      topics:
        create: true
        partitions: 6
        replication_factor: 3
        config: {retention.ms: "86400000"}
    delivery:
      guarantee: at_least_once
      witness: true
      position_topic: outrider.positions
      on_slot_lost: recreate
      on_expired: stamp_now
    dead_letters:
      on_poison: park_key
      on_topic_error: dead_letter
      dsn: host=127.0.0.1 dbname=letters
      parked_keys_max: 10000
      burst: 100
      per_minute: 10
      automatic_retry: auto
      max_attempts: 5
      retry_first_ms: 5000
      retry_max_ms: 600000
    cleanup:
      retention_ms: 604800000
      method: drop_partitions
      time_column: created_at
      rows_per_second: 10000
      days_ahead: 7
    limits:
      in_flight_records_max: 20000
      in_flight_bytes_max: 5242880
      shutdown_timeout_ms: 30000

  - name: exactly_once
    source: {dsn: host=127.0.0.1 dbname=shop, slot: exactly_once, plugin: wal2json}
    outbox:
      cloudevents: {source: /shop/orders, content_type: application/json}
    route: {topic: events}
    kafka: {bootstrap_servers: "127.0.0.1:9092"}
    delivery:
      guarantee: exactly_once
      on_large_transaction: split
      transaction_records_max: 100000
      transaction_bytes_max: 67108864
      transaction_ms: 100
      transaction_max_ms: 10000
      transaction_timeout_ms: 60000
    dead_letters: {on_poison: dead_letter, topic: dead}

  - name: polling
    source:
      mode: polling
      dsn: host=127.0.0.1 dbname=polled
      slot: polling
      polling:
        ordering: per_key
        on_success: delete
        order_by: number
        batch_rows_max: 200
        batch_bytes_max: 1048576
        interval_ms: 5000
        hold_max_ms: 10000
    kafka: {bootstrap_servers: "127.0.0.1:9092"}

  - name: debezium
    source: {dsn: host=127.0.0.1 dbname=shop, slot: debezium}
    route: {router: debezium}
    debezium:
      properties:
        topic.prefix: shop
        transforms: outbox
        transforms.outbox.type: io.debezium.transforms.outbox.EventRouter
        key.converter: org.apache.kafka.connect.storage.StringConverter
        value.converter: org.apache.kafka.connect.storage.StringConverter
    kafka: {bootstrap_servers: "127.0.0.1:9092"}
