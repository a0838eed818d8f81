#!/usr/bin/env bash
# Runs a throw-away PostgreSQL and Kafka for docs/manual/tutorial.md until Ctrl-C, then removes their data.
# As in production, logins need a password and Kafka creates no topic by itself.
set -euo pipefail

if (($# != 3)); then
  echo "usage: $0 POSTGRES_PORT KAFKA_PORT KAFKA_CONTROLLER_PORT" >&2
  exit 64
fi
postgres_port=$1 broker=127.0.0.1:$2 controller=127.0.0.1:$3
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
programs=$(printf '%s\n' /usr/lib/postgresql/*/bin/initdb | sort -V | tail -n 1)
programs=${programs%/initdb}
if [[ ! -d $programs ]]; then
  echo "PostgreSQL is not installed: run ./dev setup test first" >&2
  exit 69
fi

echo "starting; the first run downloads Kafka from Maven Central"
jars=$(PYTHONPATH=$root/tests /usr/bin/python3 -c \
  'from support.servers.kafka_broker import fetch_libs; print(fetch_libs())')
java=(java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$jars/*")

data=$(mktemp -d -t outrider-tutorial-XXXXXX)
postgres_pid="" kafka_pid=""
# shellcheck disable=SC2317,SC2329  # The trap calls it.
clean_up() {
  trap '' INT TERM HUP
  kill -QUIT "$postgres_pid" || true
  kill -KILL "$kafka_pid" || true
  wait
  rm -rf "$data"
} 2>/dev/null
trap clean_up EXIT
trap 'exit 0' INT TERM HUP
cd "$data"

give_up() {
  echo "a server has stopped; is its port in use?" >&2
  tail -n 20 postgres.log kafka.log >&2
  exit 69
}

wait_until() {
  until "$@" >/dev/null 2>&1; do
    { kill -0 "$postgres_pid" && kill -0 "$kafka_pid"; } 2>/dev/null || give_up
    sleep 0.5
  done
}

echo tutorial >password
as_owner=()
if ((EUID == 0)); then # PostgreSQL refuses to run as root.
  chown -R postgres .
  as_owner=(setpriv --reuid postgres --regid postgres --clear-groups)
fi
"${as_owner[@]}" "$programs/initdb" -D postgres -U postgres -A scram-sha-256 --pwfile password \
  -E UTF8 --no-locale --no-sync >/dev/null
"${as_owner[@]}" "$programs/postgres" -D postgres -h 127.0.0.1 -p "$postgres_port" -k "$data" \
  -c wal_level=logical -c max_slot_wal_keep_size=1GB >postgres.log 2>&1 &
postgres_pid=$!

cat >kafka.properties <<SETTINGS
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$controller
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://$broker,CONTROLLER://$controller
log.dirs=$data/kafka
auto.create.topics.enable=false
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
SETTINGS
"${java[@]}" kafka.tools.StorageTool format -t OutriderTutorialKafkaA -c kafka.properties >kafka.log
"${java[@]}" kafka.Kafka kafka.properties >kafka.log 2>&1 &
kafka_pid=$!

wait_until env PGPASSWORD=tutorial "$programs/createdb" -h "$data" -p "$postgres_port" -U postgres shop
wait_until kcat -L -m 2 -b "$broker"
echo "ready: PostgreSQL on port $postgres_port (user postgres, password tutorial), Kafka on $broker"
wait -n || true
give_up
