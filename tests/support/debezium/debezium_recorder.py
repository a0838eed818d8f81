"""Cases run through the real Debezium, one after the other in one Connect worker.

    PYTHONPATH=tests python3 -m support.debezium.debezium_recorder NEW.jsonl

prints each case of the file with Debezium's records, failure or hang, as a line for
tests/debezium/connector_cases.jsonl. A new case says in "events" how many records to wait for.
"""

import json
import re
import sys
import time

from support.cleanup import wait_until
from support.debezium.debezium_cases import TIMEOUT_S, Lane
from support.debezium.debezium_connect import START_TIMEOUT_S, DebeziumConnect
from support.debezium.debezium_judge import RUN_ID, context_headers
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

JSON = "org.apache.kafka.connect.json.JsonConverter"
HANG_S = 12
# The converters are those of the settings that Kafka ships.
_WORKER = {
    "key.converter": JSON,
    "value.converter": JSON,
    "offset.flush.interval.ms": "200",
    "task.shutdown.graceful.timeout.ms": "1000",
}


def is_heartbeat(topic):
    return topic.startswith("__debezium-heartbeat.")


class Recorder(Lane):
    """A lane that can also give a case to Debezium."""

    def __init__(self, cluster, kafka, name):
        super().__init__(cluster, kafka, name)
        self._worker = DebeziumConnect(kafka.bootstrap_servers, {}, worker=_WORKER)
        self._worker.start(wait_ready=False)
        wait_until(
            lambda: self._worker.rest("/connectors") is not None,
            START_TIMEOUT_S,
            "Kafka Connect",
            0.2,
        )

    def close(self):
        self._worker.close()
        super().close()

    def record(self, case):
        """The case with what Debezium made of it."""
        slot = self._next_slot()
        self._prepare(case)
        began_ms = time.time() * 1000 - 1_000
        records = []
        if refusal := self._worker.create(slot, self._options(case, slot)):
            end = {"failure": {"stage": "configuration", "message": refusal}}
        else:
            end = self._follow(case, slot, records)
            self._worker.rest(f"/connectors/{slot}", "DELETE", TIMEOUT_S)
            # A task that hangs keeps its slot.
            self._cluster.query(
                "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots"
                " WHERE slot_name = %s AND active",
                (slot,),
            )
            self._drop_slot(slot)
        records += self._new_records()
        kept = {key: value for key, value in case.items() if key != "events"}
        return {**kept, "records": [_written(case, one, began_ms) for one in records], **end}

    def _follow(self, case, slot, records):
        def failed():
            return self._worker.state() == "FAILED"

        def arrived():
            has_failed = failed()
            records.extend(self._new_records())
            events = sum(not is_heartbeat(record.topic) for record in records)
            return has_failed or events >= case["events"]

        wait_until(
            lambda: failed() or self._is_read(slot), TIMEOUT_S, f"{case['id']} to start", 0.1
        )
        stage = "task" if self._is_read(slot) or case.get("before") else "start"
        self._execute(case["sql"])
        try:
            wait_until(arrived, HANG_S, "the records", 0.2)
        except TimeoutError:
            return {"hang": f"{len(records)} of {case['events']} records after {HANG_S} s"}
        if not failed():
            return {}
        causes = re.findall(
            r"^(?:Caused by: )?[\w.$]+(?:Exception|Error): (.*)$",
            self._worker.failure(),
            re.MULTILINE,
        )
        return {"failure": {"stage": stage, "message": causes[-1] if causes else ""}}


def _written(case, record, began_ms):
    headers = [[name, _text(value)] for name, value in record.headers]
    context = [list(header) for header in context_headers(case)]
    for at in range(len(headers) - len(context)):
        if headers[at : at + 3] == context and headers[at + 3][0] == RUN_ID:
            headers[at : at + 4] = ["context"]
            break
    is_of_run = began_ms <= record.timestamp_ms <= time.time() * 1000 + 1_000
    return {
        "topic": record.topic,
        "partition": record.partition,
        "timestamp": None if is_of_run else record.timestamp_ms,
        "key": _text(record.key),
        "value": _text(record.value),
        "headers": headers,
        **({"variable": ["partition"]} if record.key is None else {}),
    }


def _text(data):
    try:
        return None if data is None else data.decode()
    except UnicodeDecodeError:
        return {"hex": data.hex()}


def main(path):
    with (
        open(path, encoding="utf-8") as lines,
        PostgresCluster() as cluster,
        KafkaBroker(auto_create=True) as kafka,
    ):
        recorder = Recorder(cluster, kafka, "recorded")
        for line in lines:
            print(
                json.dumps(
                    recorder.record(json.loads(line)), ensure_ascii=False, separators=(",", ":")
                ),
                flush=True,
            )
        recorder.close()


if __name__ == "__main__":
    main(sys.argv[1])
