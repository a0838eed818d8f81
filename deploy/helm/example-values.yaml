# kubectl create secret generic outrider-db --from-file=password=relay_password
# helm install shop deploy/helm/outrider -f deploy/helm/example-values.yaml
image:
  repository: registry.example.com/outrider
existingSecrets: [outrider-db]
config:
  pipelines:
    - name: shop
      source:
        dsn: postgresql://outrider_relay:${file:/run/secrets/outrider-db/password}@postgres.shop.svc/shop?sslmode=verify-full&sslrootcert=/etc/ssl/certs/ca-certificates.crt
      kafka:
        bootstrap_servers: kafka-bootstrap.kafka.svc:9092
        topics: {create: true}
      # Or, in place of kafka, and with outrider-webhook in existingSecrets:
      # webhook:
      #   url: https://orders.example.com/events
      #   secret: ${file:/run/secrets/outrider-webhook/secret}
