"""A relay that merges Produce requests, with a load and an audit, and the choice of its library."""

import contextlib
import json
import math

import pytest

from support import audit as audits
from support.clients.consumer import Consumer
from support.downloads import shipped_librdkafka
from support.proofs import SteadyLoad, stop_cleanly
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import PASS, Action
from support.rigs.field_faults import LETTERS
from support.rigs.relay import library_versions
from support.rigs.rig import Rig, merged

PATIENCE_S = 120
TOPIC_NAME_MAX = 249
#: Batches gather while their partitions wait for an answer.
DISTANT = Action(hold=0.01)


def _merges(variables):
    return "+merge" in library_versions(variables)


def merging_environment():
    """Variables for Relay(env=...). A package's binary needs none."""
    return {} if _merges({}) else shipped_librdkafka.merging_environment()


def stock_environment():
    """Variables for a relay with the librdkafka that it was built against."""
    variables = {"LD_LIBRARY_PATH": ""}
    if _merges(variables):
        pytest.skip("a package's binary loads no other librdkafka than its own")
    return variables


class Merges:
    """A proxy's script. `fate(part)` decides on each part of a merged request.

    requests: the merged ones. refusals: (error, response) for each error in a response to those.
    """

    def __init__(self):
        self.fate = lambda _part: None
        self.requests = []
        self.refusals = []
        self.producers = set()

    def __call__(self, request):
        if request.api != "Produce":
            return PASS
        if not request.topic.endswith("positions"):
            self.producers.add(request.producer_id)
        if not request.is_merged:
            return DISTANT
        if request is request.whole.parts[0]:
            self.requests.append(request.whole)
        return self.fate(request) or Action(hold=DISTANT.hold, edit=self._note_refusals)

    def _note_refusals(self, response):
        for topic in response["Responses"]:
            codes = [one["ErrorCode"] for one in topic["PartitionResponses"]]
            self.refusals += [(code, response) for code in codes if code]


class MergingRig(Rig):
    """The relay creates a topic for each event type. `long_name` adds one with the longest name."""

    def __init__(self, cluster, kafka, *overs, partitions=12, long_name=False, keys=100):
        over = {"kafka": {"topics": {"partitions": partitions}}}
        for more in overs:
            over = merged(over, more)
        env = merging_environment()
        super().__init__(cluster, kafka, create_topic=False, over=over, tell=True, env=env)
        self.guarantee = over.get("delivery", {}).get("guarantee", "at_least_once")
        self.prefix = self.topic + "."
        types = ["Short", *["L" * (TOPIC_NAME_MAX - len(self.prefix))] * long_name]
        self.topics = [self.prefix + each for each in types]
        self.pipeline["route"].update(topic="", replacement=self.prefix + "${routedByValue}")
        self.pipeline.setdefault("delivery", {})["position_topic"] = self.prefix + "positions"
        self.relay.write_config()
        self.load = SteadyLoad(
            cluster, self.dbname, payload="text", create_outbox=False, event_types=types, keys=keys
        )

    def close(self):
        self.load.stop()
        super().close()

    def write_until(self, condition, what):
        """Each round has several rows for each partition, and is delivered before the next."""
        for _round in range(30):
            self.load.bulk(300)
            self.wait_confirmed(PATIENCE_S)
            if condition():
                return
        raise AssertionError(f"the load did not lead to {what}")

    def write_with_keyless_row(self):
        """One transaction, with that row in its middle."""
        rows = "CALL workload.bulk(200, %(options)s);"
        keyless = (
            "INSERT INTO outbox (aggregate_id, event_type, payload) VALUES (NULL, %(type)s, '');"
        )
        types = self.load.options["event_types"]
        self.sql(
            rows + keyless + rows, {"options": json.dumps(self.load.options), "type": types[-1]}
        )
        self.wait_confirmed(PATIENCE_S)

    def refuse_keyless_rows(self, merges):
        """Writes them until the broker has refused one in a merged request; returns how many."""
        for count in range(1, 11):
            self.write_with_keyless_row()
            if any(code == Error.INVALID_RECORD for code, _response in merges.refusals):
                return count
        raise AssertionError("no keyless record went in a merged request")

    def audit(self, letters=0, may_repeat=False):
        """Stops the relay, and compares what kcat reads with what the database has committed.

        may_repeat: under at least once, a producer that was replaced may have left repeats.
        """
        self.load.stop()
        self.wait_confirmed(PATIENCE_S)
        is_replaced = self.relay.metric("outbox_producer_restarts_total") > 0
        stop_cleanly(self.relay)
        assert len(self.sql(LETTERS)) == letters, self.sql(LETTERS)
        oracle = audits.load_oracle(self.cluster, self.dbname)
        reader = Consumer(self.kafka.bootstrap_servers, read_committed=True)
        # A commit is acknowledged before its markers are written, which readers wait for.
        with contextlib.suppress(TimeoutError):
            reader.read_until(self.topics, len(oracle), 30)
        result = audits.audit(oracle, reader.stream(self.topics), audits.by_event_type(self.prefix))
        repeats = may_repeat and is_replaced and self.guarantee == "at_least_once"
        return result.check(math.inf if repeats else 0)
