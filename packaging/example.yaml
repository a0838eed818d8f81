# Copy to /etc/outrider/NAME.yaml, correct it, and check it:
#   outrider check-config -c /etc/outrider/NAME.yaml
# Then: systemctl enable --now outrider@NAME
# Every option: outrider options --all, or /usr/share/doc/outrider/docs/reference/configuration.md
version: 1

# A pipeline that fails leaves the others running; outrider restart starts it again.
on_pipeline_failure: isolate

# The status page, /metrics and the probes are at 127.0.0.1:9640. A second relay of this machine
# needs another port:
# http: {listen: "127.0.0.1:9641"}

pipelines:
  - name: example
    source:
      # RELAY_PASSWORD stands in /etc/outrider/NAME.env (owner root, mode 0600).
      dsn: postgresql://outrider_relay:${env:RELAY_PASSWORD}@db.internal/shop?sslmode=verify-full&sslrootcert=/etc/ssl/certs/ca-certificates.crt
    kafka:
      bootstrap_servers: kafka-1.internal:9092,kafka-2.internal:9092
      topics: {create: true}
