# Every option that release 3226b44 added. Some exclude each other, so there are several pipelines.
# It is only checked, never run.
version: 1
on_pipeline_failure: isolate
pipelines:
  - name: msk
    source:
      dsn: host=127.0.0.1 dbname=shop
      slot: msk
      name: eu
      failover_slot: true
      allow_row_filter: true
    outbox:
      key: none
      payload_encoding: base64
      columns: {headers: meta->headers}
    schema_registry:
      url: https://127.0.0.1:8081
      user_info: relay:compatibility
      headers: {target-sr-cluster: one}
      ca_file: /etc/outrider/ca.pem
      certificate_file: /etc/outrider/client.pem
      key_file: /etc/outrider/client.key
      key_password: compatibility
      timeout_ms: 10000
      framing: protobuf
      subject: ${topic}-value
      version: latest
      message_indexes: "1.0"
      latest_ttl_ms: 60000
    kafka:
      bootstrap_servers: 127.0.0.1:9098
      # Turned on, these need a build with AWS's library.
      aws_iam: false
      aws_region: ""
      aws_profile: ""
      producers_max: 16
    limits: {stall_timeout_ms: 15s, in_flight_records_max: auto, in_flight_bytes_max: 10MiB}

  - name: rabbitmq
    source: {dsn: host=127.0.0.1 dbname=shop, slot: rabbitmq}
    schema_registry: {url: "http://127.0.0.1:8081", token: compatibility, framing: json}
    rabbitmq:
      hosts: ["127.0.0.1:5671", "127.0.0.2"]
      vhost: shop
      username: relay
      password: compatibility
      exchange: events
      routing_key: ${topic}.${key}
      key_header: key
      null_body: "null"
      content_type: application/json
      tls: true
      tls_verify: true
      ca_file: /etc/outrider/ca.pem
      certificate_file: /etc/outrider/client.pem
      key_file: /etc/outrider/client.key
      key_password: compatibility
      heartbeat_ms: 10000
      connect_timeout_ms: 10000
      confirm_timeout_ms: 30000
    delivery: {checkpoint_dsn: host=127.0.0.1 dbname=checkpoints}

  - name: sqs
    source: {dsn: host=127.0.0.1 dbname=shop, slot: sqs}
    sqs:
      queue_url: http://127.0.0.1:9324/000000000000/${topic}.fifo
      endpoint: http://127.0.0.1:9324
      aws_region: eu-west-1
      aws_profile: shop
      message_group_id: all
      requests_max: 32
      timeout_ms: 30000
