version: 1  # default
on_pipeline_failure: exit  # default
log:
  level: info  # default
  format: text  # default
http:
  listen: "127.0.0.1:9640"  # default
  token: ""  # default
  admin_token: ""  # default
control:
  socket: ""  # default
pipelines:
  - name: shop  # file outrider.yaml:5
    source:
      mode: wal  # default
      dsn: "dbname=shop"  # file outrider.yaml:7
      name: ""  # default
      slot: outrider  # default
      create_slot: false  # default
      # not set: failover_slot: false  # default
      snapshot: never  # default
      plugin: auto  # default
      publication: outrider  # default
      create_publication: false  # default
      allow_row_filter: false  # default
      streaming: true  # default
      streaming_bytes_max: 16777216  # default
      connect_timeout_ms: 10000  # default
      status_interval_ms: 5000  # default
      confirm_interval_ms: 5  # default
      wal_sender_timeout_ms: 30000  # default
      silence_probe_ms: 15000  # default
      reconnect_first_ms: 100  # default
      reconnect_max_ms: 3000  # default
      slot_poll_interval_ms: 250  # default
      evict_holder_after_ms: 0  # default
      watch_interval_ms: 1000  # default
      lock_timeout_ms: 10000  # default
      read_pause_us: 2000  # default
      heartbeat_sql: ""  # default
      heartbeat_interval_ms: 10000  # default
      former_partitions: []  # default
      foreign_tables: []  # default
      polling:
        ordering: per_key  # default
        on_success: mark  # default
        sent_column: ""  # default
        sent_time_column: ""  # default
        zero_waits: false  # default
        status_column: ""  # default
        waiting_values: []  # default
        sent_value: ""  # default
        order_by: number  # default
        due_column: ""  # default
        channel: outrider  # default
        batch_rows_max: auto  # default
        batch_bytes_max: 1048576  # default
        interval_ms: 5000  # default
        hold_max_ms: 10000  # default
    outbox:
      tables: [public.outbox]  # default
      exclude_tables: []  # default
      columns:
        id: ""  # default
        event_type: ""  # default
        aggregate_type: ""  # default
        aggregate_id: ""  # default
        payload: ""  # default
        timestamp: ""  # default
        partition: ""  # default
        trace_context: ""  # default
        headers: ""  # default
      key: aggregate_id  # default
      payload_encoding: none  # default
      headers: []  # default
      messages:
        prefixes: []  # default
        non_transactional: false  # default
      envelope: []  # default
      missing_columns: refuse  # default
      empty_payload: send  # default
      position_headers: false  # default
      source_headers: false  # default
      skip_replicated: false  # default
      cloudevents:
        source: ""  # default
        content_type: application/json  # default
    filter:
      include: []  # default
      exclude: []  # default
    route:
      router: native  # default
      topic: ""  # default
      by: event_type  # default
      pattern: "(?<routedByValue>.*)"  # default
      replacement: "outbox.event.${routedByValue}"  # default
      topics_max: 1000  # default
    debezium:
      properties: {}  # default
    schema_registry:
      url: ""  # default
      user_info: ""  # default
      token: ""  # default
      headers: {}  # default
      ca_file: ""  # default
      certificate_file: ""  # default
      key_file: ""  # default
      key_password: ""  # default
      timeout_ms: 10000  # default
      framing: none  # default
      subject: "${topic}-value"  # default
      version: latest  # default
      message_indexes: "0"  # default
      latest_ttl_ms: 60000  # default
    kafka:
      bootstrap_servers: "127.0.0.1:9092"  # file outrider.yaml:10
      properties: {}  # default
      aws_iam: false  # default
      aws_region: ""  # default
      aws_profile: ""  # default
      oauth:
        token_file: ""  # default
        extensions: {}  # default
      topics:
        create: false  # default
        partitions: 6  # default
        replication_factor: -1  # default
        config: {}  # default
      producers_max: 16  # default
      fatal_errors_max: 5  # default
    delivery:
      guarantee: at_least_once  # default
      witness: true  # default
      position_topic: outrider.positions  # default
      receipts: auto  # default
      on_missed_rows: report  # default
      order_by: ""  # default
      # not set: on_slot_lost: stop  # default
      on_expired: warn  # default
      on_large_transaction: split  # default
      transaction_records_max: 100000  # default
      transaction_bytes_max: 67108864  # default
      transaction_ms: auto  # default
      transaction_max_ms: 10000  # default
      transaction_timeout_ms: 60000  # default
    dead_letters:
      on_poison: dead_letter  # default
      on_topic_error: wait  # default
      dsn: ""  # default
      topic: ""  # default
      parked_keys_max: 10000  # default
      burst: 100  # default
      per_minute: 10  # default
      automatic_retry: auto  # default
      max_attempts: 5  # default
      retry_first_ms: 5000  # default
      retry_max_ms: 600000  # default
    cleanup:
      retention_ms: 0  # default
      method: rows  # default
      time_column: created_at  # default
      rows_per_second: 10000  # default
      days_ahead: 7  # default
      other_slots: []  # default
      other_types: []  # default
    limits:
      in_flight_records_max: auto  # default
      in_flight_bytes_max: auto  # default
      shutdown_timeout_ms: 30000  # default
      stall_timeout_ms: 15000  # default
