"""Whatever happens to events, the page and `trace` tell what a consumer has seen, or admit doubt.

TEST_SEED chooses the history.
"""

import collections
import contextlib
import json
import os
import random
import urllib.request

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed
from support.rigs.incident import request_of
from support.rigs.pair import ADMIN, PARKING, PATIENCE_S, PairRig
from support.rigs.positions import committed
from support.rigs.verify import EXIT_INCOMPLETE, Verification

#: The share of answers that may be "cannot tell", of those for which the table was searched.
DOUBT_MAX = 0.05
CANNOT_TELL = "cannot tell"
SETTINGS = {"filter": {"exclude": ["Draft"]}, "delivery": {"on_missed_rows": "report"}}
#: The first topic refuses the smaller size too, and the second one only the larger.
REFUSED_BYTES = (9_000, 30_000)


def state_of(answers):
    if len({each["state"] for each in answers}) > 1:
        return answers
    if answers and answers[0].get("reason") == "missing":
        return "missed"
    return answers[0]["state"] if answers and answers[0]["state"] != "unknown" else CANNOT_TELL


def ask_page(relay, event, search_table):
    request = urllib.request.Request(
        f"http://127.0.0.1:{relay.http_port}/command",
        request_of("trace", id=event, search_table=search_table).encode(),
        {"Authorization": f"Bearer {ADMIN}"},
    )
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        return json.loads(answer.readlines()[-1])["result"]["pipelines"][0]["events"]


class History:
    """Acts on a pair, and notes what each event must be unless a consumer has it."""

    def __init__(self, rig, seed):
        self.r = rig
        self.draw = random.Random(seed)
        self.active, self.standby = rig.relays
        self.topics = [rig.topic, rig.topic + "-second", rig.topic + "-retried"]
        self.route = 0
        self.fates = {}
        self.parked = {}  # {refused event: its followers}
        self.republishable = []
        self.tally = collections.Counter()
        rig.kafka.create_topics(self.topics[1], partitions=1, config={"max.message.bytes": 20_000})
        rig.kafka.create_topics(self.topics[2], partitions=1)

    def write(self, fate, key=None, event_type="made", size=0):
        ((event,),) = self.r.sql(
            "INSERT INTO outbox (aggregate_id, event_type, payload)"
            " VALUES (%s, %s, repeat('x', %s)) RETURNING id::text",
            (key or f"key-{len(self.fates)}", event_type, size + 1),
        )
        self.fates[event] = fate
        return event

    def deliver(self):
        self.write("delivered")

    def filter(self):
        self.write("filtered", event_type="Draft")

    def miss(self):
        """Updates are not streamed, so a draft that becomes an event is one that was missed."""
        draft = self.write("filtered", event_type="Draft")
        del self.fates[draft]
        ((event,),) = self.r.sql(
            "UPDATE outbox SET id = gen_random_uuid(), event_type = 'made' WHERE id = %s"
            " RETURNING id::text",
            (draft,),
        )
        self.fates[event] = "missed"

        def slot_has_passed_it():
            self.r.sql("CHECKPOINT")
            return self.r.sql(
                "SELECT FROM outbox o, pg_replication_slots"
                " WHERE id = %s AND slot_name = %s AND age(o.xmin) > age(catalog_xmin)",
                (event, self.r.slot),
            )

        wait_until(slot_has_passed_it, PATIENCE_S, "the slot to pass the row", 0.2)

    def refuse(self):
        key = f"parked-{len(self.fates)}"
        event = self.write("dead_letter", key, size=REFUSED_BYTES[self.route])
        followers = [self.write("waiting", key) for _ in range(self.draw.randint(1, 2))]
        self.parked[event] = (key, followers, self.route)
        self.r.wait_confirmed(PATIENCE_S)

    def resolve(self, fate, *words):
        self.refuse()
        event = self.draw.choice(list(self.parked))
        key, followers, route = self.parked.pop(event)
        if fate == "discarded" and len(followers) > 1:
            given_up = followers.pop()
            number = command(self.active, "trace", given_up)[1][0]["number"]
            obeyed(self.active, "dead-letters", "discard", "--number", str(number))
            self.fates[given_up] = "discarded"
        obeyed(self.active, "dead-letters", *words, "--id", event)
        command(self.active, "dead-letters", "release", key)
        self.fates |= {event: fate} | dict.fromkeys(followers, "delivered")
        if fate == "discarded" and route == 0:
            self.republishable.append(event)

    def retry(self):
        self.resolve("delivered", "retry", "--topic", self.topics[2])

    def discard(self):
        self.resolve("discarded", "discard")

    def republish(self):
        if self.route == 1 and self.republishable:
            event = self.republishable.pop()
            obeyed(self.active, "republish", "--id", event)
            self.fates[event] = "delivered"

    def start(self, relay, role):
        relay.start(wait_ready=False)
        relay.wait_role(role)

    def hand_over(self):
        self.draw.choice([self.active.stop, self.active.kill])()
        self.active, self.standby = self.standby, self.active
        self.active.wait_role("active")
        self.start(self.standby, "standby")
        self.settle()

    def restart(self):
        self.standby.stop()
        self.draw.choice([self.active.stop, self.active.kill])()
        self.start(self.active, "active")
        self.start(self.standby, "standby")
        self.settle()

    def change_route(self):
        self.r.wait_confirmed(PATIENCE_S)
        self.route = 1
        for relay in self.r.relays:
            relay.config["pipelines"][0]["route"]["topic"] = self.topics[1]
            relay.write_config()
        self.restart()

    def settle(self):
        """Until the active relay has passed a new row, and so takes commands."""
        self.deliver()
        self.r.wait_confirmed(PATIENCE_S)

    def consumed(self):
        records = [record for topic in self.topics for record in committed(self.r, topic)]
        return collections.Counter(record.header("id").decode() for record in records)

    def check(self):
        self.r.wait_confirmed(PATIENCE_S)
        due = {event for event, fate in self.fates.items() if fate == "delivered"}
        wait_until(lambda: due <= self.consumed().keys(), PATIENCE_S, "the deliveries", 0.1)
        assert self.consumed().keys() & self.fates.keys() == due
        for event, fate in self.fates.items():
            answers = {
                "active page": ask_page(self.active, event, True),
                "standby page": ask_page(self.standby, event, True),
                "trace": command(self.draw.choice(self.r.relays), "trace", event)[1],
            }
            self.tally.update(state_of(each) == CANNOT_TELL for each in answers.values())
            answers["page without the table"] = ask_page(self.active, event, False)
            for asked, answer in answers.items():
                assert state_of(answer) in (fate, CANNOT_TELL), f"{asked} on a {fate} one: {answer}"

    def check_verify(self):
        """It names the events that were not delivered, and sends only the missed ones."""
        before = self.consumed()
        found = Verification(self.active, EXIT_INCOMPLETE, "--republish-missing").verdicts
        statuses = {
            "dead_letter": {"dead_lettered"},
            "waiting": {"dead_lettered"},
            "discarded": {"discarded"},
            "missed": {"missing", "missing/before_first_event"},
            "filtered": {None},
            "delivered": {None, "duplicate", "undecidable/not_in_topic"},
        }
        for event, fate in self.fates.items():
            assert found.get(event) in statuses[fate], f"a {fate} event"
        missed = [event for event, fate in self.fates.items() if fate == "missed"]
        assert self.consumed() - before == collections.Counter(missed)


def run_history(postgres, kafka, seed, rounds):
    print(f"TEST_SEED={seed}")
    with contextlib.closing(PairRig(postgres, kafka, PARKING, SETTINGS)) as rig:
        h = History(rig.start(), seed)
        for number in range(rounds):
            steps = [h.deliver, h.filter, h.miss, h.refuse, h.retry, h.discard, h.hand_over]
            h.draw.shuffle(steps)
            for step in steps:
                step()
            if number == (rounds - 1) // 2:
                h.discard()
                h.change_route()
            elif h.draw.random() < 0.5:
                h.restart()
            h.republish()
            h.check()
        assert h.tally[True] <= DOUBT_MAX * h.tally.total(), h.tally
        print(f"{h.tally[True]} of {h.tally.total()} answers could not tell")
        h.check_verify()


def test_the_answers_agree_with_a_consumer(postgres, kafka):
    run_history(postgres, kafka, int(os.environ.get("TEST_SEED", "1")), rounds=1)


@pytest.mark.full
@pytest.mark.parametrize("offset", [1, 2, 3])
def test_the_answers_agree_through_long_histories(postgres, kafka, offset):
    run_history(postgres, kafka, int(os.environ.get("TEST_SEED", "1")) + offset, rounds=4)
