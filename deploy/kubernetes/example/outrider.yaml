version: 1
on_pipeline_failure: isolate
log:
  format: json
pipelines:
  - name: shop
    source:
      dsn: postgresql://outrider_relay:${file:/run/secrets/outrider/relay_password}@postgres.shop.svc/shop?sslmode=verify-full&sslrootcert=/etc/ssl/certs/ca-certificates.crt
    kafka:
      bootstrap_servers: kafka-bootstrap.kafka.svc:9092
      topics: {create: true}
