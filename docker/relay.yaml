# The relay of docker/compose.yaml. The image sets http.listen to all addresses of the container.
version: 1
on_pipeline_failure: isolate
pipelines:
  - name: shop
    source:
      dsn: postgresql://outrider_relay:${env:RELAY_PASSWORD}@postgres/shop
    kafka:
      bootstrap_servers: kafka:9092
      topics: {create: true}
    # Or, in place of kafka, and with WEBHOOK_SECRET in the relay's environment:
    # webhook:
    #   url: https://orders.example.com/events
    #   secret: ${env:WEBHOOK_SECRET}
