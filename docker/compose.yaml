# PostgreSQL, Kafka, the relay, Prometheus and Grafana on one machine, to try them together:
#
#   RELAY_PASSWORD=… POSTGRES_PASSWORD=… HTTP_TOKEN=… docker compose -f docker/compose.yaml up --build
#
# Then Grafana on http://127.0.0.1:3000, Prometheus on 9090, the relay on 9640, PostgreSQL on 5432;
# all on loopback. Not for production: one broker, no TLS, and Grafana asks nobody for a password.
name: outrider

services:
  postgres:
    image: postgres:17
    command: [postgres, -c, wal_level=logical, -c, max_slot_wal_keep_size=4GB]
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?choose a password of the administrator}
    ports: ["127.0.0.1:5432:5432"]
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres, -d, shop]
      interval: 2s
      retries: 60

  kafka:
    image: apache/kafka:4.0.0
    environment:
      KAFKA_NODE_ID: "1"
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1"
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: "1"
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: "1"

  # Once: role, tables, emit(), publication, slot. It changes nothing when they are there.
  init:
    build:
      context: ..
      dockerfile: docker/Dockerfile
    image: outrider:local
    depends_on:
      postgres: {condition: service_healthy}
    command: [init, --apply, --with, emit, --dsn, "host=postgres dbname=shop user=postgres"]
    volumes:
      - ./relay.yaml:/etc/outrider/outrider.yaml:ro
    environment:
      PGPASSWORD: ${POSTGRES_PASSWORD:?choose a password of the administrator}

  # Its password, which `outrider init` leaves to the administrator.
  password:
    image: postgres:17
    depends_on:
      init: {condition: service_completed_successfully}
    environment:
      PGPASSWORD: ${POSTGRES_PASSWORD:?choose a password of the administrator}
      RELAY_PASSWORD: ${RELAY_PASSWORD:?choose a password of the relay}
    entrypoint: [bash, -ceu]
    command:
      - |
        psql -X -q -h postgres -U postgres -d shop -v ON_ERROR_STOP=1 <<'SQL'
        \getenv password RELAY_PASSWORD
        ALTER ROLE outrider_relay PASSWORD :'password';
        SQL

  relay:
    # Built once, for init: two builds of one name collide.
    image: outrider:local
    pull_policy: never
    depends_on:
      password: {condition: service_completed_successfully}
      kafka: {condition: service_started}
    volumes:
      - ./relay.yaml:/etc/outrider/outrider.yaml:ro
      # For the temporary files of `outrider verify`.
      - spill:/var/tmp
    # Compose can give a read-only service a secret from a file only, not from a variable.
    environment:
      RELAY_PASSWORD: ${RELAY_PASSWORD:?choose a password of the relay}
      # The relay listens on all addresses of its container, so its status page needs a token.
      OUTRIDER_HTTP__TOKEN: ${HTTP_TOKEN:?choose a token for the status page}
    ports: ["127.0.0.1:9640:9640"]
    # Longer than limits.shutdown_timeout_ms.
    stop_grace_period: 60s
    restart: on-failure
    # Enough for rows of 150 MB in one pipeline: docs/manual/running.md#memory
    mem_limit: 512m
    read_only: true
    tmpfs: ["/run/outrider:uid=10001,gid=10001,mode=0750"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    healthcheck:
      test: [CMD, outrider, status]
      interval: 10s
      start_period: 10s

  prometheus:
    image: prom/prometheus:v2.53.0
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ../monitoring/prometheus/outrider-alerts.yaml:/etc/prometheus/outrider-alerts.yaml:ro
    secrets: [http_token]
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana:11.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/outrider.json
    volumes:
      - ./grafana-datasource.yaml:/etc/grafana/provisioning/datasources/outrider.yaml:ro
      - ./grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/outrider.yaml:ro
      - ../monitoring/grafana/outrider.json:/var/lib/grafana/dashboards/outrider.json:ro
    ports: ["127.0.0.1:3000:3000"]

secrets:
  http_token: {environment: HTTP_TOKEN}

volumes:
  postgres:
  spill:
