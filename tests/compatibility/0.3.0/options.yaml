# Every option that release 1cc161b1 added. It is only checked, never run.
version: 1
http:
  admin_token: an-example-token-of-sufficient-length
pipelines:
  - name: hooks
    source: {dsn: host=127.0.0.1 dbname=shop, slot: hooks}
    filter:
      include: ["order.*"]
      exclude: [order.drafted]
    cleanup:
      retention_ms: 86400000
      other_slots: [audit]
      other_types: ["debug.*"]
    webhook:
      url: https://127.0.0.1/events
      secret: whsec_YW4gZXhhbXBsZSBvZiBhIHNpZ25pbmcgc2VjcmV0
      headers: {X-Shop: main}
      base64_headers: false
      batch_bytes_max: 1MiB
      batch_events_max: 10
      ca_file: ""
      certificate_file: ""
      key_file: ""
      key_password: ""
      content_type: application/json
      dead_letter_statuses: ["400", "422"]
      format: native
      header_prefix: shop-
      patience_ms: 20000
      requests_max: 8
      retry_after_max_ms: 60000
      timeout_ms: 10000
      oauth:
        token_url: https://127.0.0.1/token
        client_id: relay
        client_secret: example
        scope: events
        secret_in_form: true
        parameters: {audience: shop}

  - name: streams
    source: {dsn: host=127.0.0.1 dbname=billing, slot: streams}
    nats:
      servers: nats://127.0.0.1:4222
      username: relay
      password: example
      token: ""
      nkey: ""
      jwt: ""
      seed: ""
      credentials_file: ""
      ca_file: ""
      certificate_file: ""
      key_file: ""
      key_header: key
      in_flight_max: 100
      inbox_prefix: _RELAY
      timeout_ms: 10000
      tombstones: false
