"""The consumer kit of outrider/client/inbox.h: each event has its effect once, whatever happens."""

import json
import subprocess
import time
import uuid

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.clients.inbox import EFFECTS, InboxConsumer
from support.rigs.shipped_sql import run_file


class Stage:
    """A database with an inbox and a topic, which the test fills itself."""

    def __init__(self, postgres, database, kafka, topic, partitions=1):
        self.postgres, self.database, self.kafka, self.topic = postgres, database, kafka, topic
        run_file(postgres, database, "inbox.sql")
        self.sql(EFFECTS)
        kafka.create_topics(topic, partitions=partitions)
        kafka.create_topics(f"{topic}.dead", partitions=1)
        self.made = []

    def sql(self, text, *values):
        return self.postgres.query(text, values or None, self.database)

    def consumer(self, **more):
        options = {"dead_letters": f"{self.topic}.dead", "consumer": self.topic, **more}
        self.made.append(InboxConsumer(self.postgres.dsn(self.database),
                                       self.kafka.bootstrap_servers, self.topic, **options))
        return self.made[-1]

    def send(self, *payloads, key="k", event=None, partition=0, headers=()):
        """Records as the relay makes them; returns the last one's id."""
        for payload in payloads:
            name = event or str(uuid.uuid4())
            subprocess.run(["kcat", "-P", "-b", self.kafka.bootstrap_servers, "-t", self.topic, "-k",
                            key, "-p", str(partition), *(["-H", f"id={name}"] if name != "none"
                                                         else []),
                            *(f"-H{header}" for header in headers)],
                           input=json.dumps(payload), text=True, check=True)
        return name

    def effects(self, count=None, key="k"):
        """Payloads in the order of their effects, once there are so many."""
        def seen():
            rows = self.sql("SELECT payload FROM effects WHERE key = %s ORDER BY number", key)
            return [json.loads(payload) for (payload,) in rows]

        if count is not None:
            try:
                wait_until(lambda: len(seen()) >= count, 30, f"{count} effects")
            except TimeoutError as error:
                raise TimeoutError(f"{error}: {seen()}\n{self.made[-1].log_text()}") from None
        return seen()

    def letters(self, count):
        return Consumer(self.kafka.bootstrap_servers).read_until(f"{self.topic}.dead", count)


@pytest.fixture
def stage(postgres, database, kafka, topic):
    made = Stage(postgres, database, kafka, topic)
    yield made
    for consumer in made.made:
        consumer.kill()


def test_a_repeated_record_has_no_second_effect(stage):
    event = stage.send(1)
    with stage.consumer() as consumer:
        stage.effects(1)
        stage.send(1, event=event)
        stage.send(2)
        assert stage.effects(2) == [1, 2]
        assert consumer.stop() == 0
        # The offsets were stored: another consumer of the group without this inbox begins behind them.
        stage.sql("TRUNCATE outrider.processed_events")
        stage.send(3)
        consumer.start()
        assert stage.effects(3) == [1, 2, 3]


def test_equal_ids_of_different_outboxes_are_different_events(stage):
    for payload, schema in ((1, "a"), (2, "b"), (1, "a"), (3, "c")):
        stage.send(payload, event="7", headers=[f"outrider.schema={schema}", "outrider.table=outbox"])
    with stage.consumer():
        assert stage.effects(3) == [1, 2, 3]


def test_killed_between_effect_and_offset(stage):
    """Crash point: the effect is committed and Kafka does not know; the record comes again."""
    stage.send(1, 2, 3)
    with stage.consumer(auto_commit_interval_ms=600_000) as consumer:
        stage.effects(3)
        consumer.kill()
        consumer.start()
        stage.send(4)
        assert stage.effects(4) == [1, 2, 3, 4]


def test_an_event_that_fails_for_a_while_keeps_its_place(stage):
    with stage.consumer():
        stage.send({"fail": 2}, 2, 3)
        assert stage.effects(3) == [{"fail": 2}, 2, 3]


def test_a_poison_event_becomes_a_dead_letter_and_can_be_sent_again(stage):
    with stage.consumer():
        event = stage.send({"do": "throw"})
        stage.send(2, {"do": "ignore an error"}, {"do": "ignore an error"})
        stage.send("no id", event="none")
        stage.send(3)
        assert stage.effects(2) == [2, 3]
        letters = stage.letters(4)
        assert [json.loads(letter.value) for letter in letters] == [
            {"do": "throw"}, {"do": "ignore an error"}, {"do": "ignore an error"}, "no id"]
        assert letters[0].key == b"k" and letters[0].header("id").decode() == event
        said = {name.rpartition(".")[2]: value.decode() for name, value in letters[0].headers[1:]}
        assert said == {"consumer": stage.topic, "message": "asked to fail", "attempts": "3",
                        "topic": stage.topic, "partition": "0", "offset": "0"}
        stage.send("repaired", event=event)
        assert stage.effects(3) == [2, 3, "repaired"]


def test_without_a_place_for_dead_letters_it_ends_and_passes_nothing(stage):
    stage.send(1, {"do": "throw"}, 3)
    with stage.consumer(dead_letters="", table="off") as consumer:
        assert consumer.wait() == 1
        assert "there is no dead_letter_topic" in consumer.log_text()
        assert stage.effects() == [1]


def test_a_handler_that_commits_itself_has_its_effect_once(stage):
    with stage.consumer() as consumer:
        stage.send({"do": "commit"}, 2)
        assert stage.effects(2) == [{"do": "commit"}, 2]
        assert "the handler ended the transaction" in consumer.log_text()


def test_the_lock_of_a_migration_uses_up_no_attempt(stage):
    stage.sql(f"ALTER DATABASE {stage.database} SET lock_timeout = 20")
    with stage.consumer() as consumer:
        with stage.postgres.connect(stage.database) as other, other.cursor() as cursor:
            cursor.execute("BEGIN; SET LOCAL lock_timeout = 0; LOCK effects")
            stage.send(1)
            wait_until(lambda: consumer.log_text().count("lock timeout") > 3, 30, "four tries")
            cursor.execute("COMMIT")
        assert stage.effects(1) == [1]


def test_an_outage_of_the_database_and_a_missing_table_use_up_no_attempt(stage):
    with stage.consumer() as consumer:
        stage.send(1)
        stage.effects(1)
        stage.sql("ALTER TABLE effects RENAME TO away")
        stage.send(2)
        stage.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name ="
                  " %s", stage.topic)
        wait_until(lambda: consumer.log_text().count("\"effects\" does not exist") > 4, 20,
                   "more failures than attempts")
        stage.sql("ALTER TABLE away RENAME TO effects")
        assert stage.effects(2) == [1, 2]
        assert stage.kafka.count(f"{stage.topic}.dead") == 0


def test_a_waiting_partition_does_not_hold_up_the_others(postgres, database, kafka, topic):
    stage = Stage(postgres, database, kafka, topic, partitions=2)
    with stage.consumer():
        stage.sql("CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                  " RAISE deadlock_detected; END $$; CREATE TRIGGER refuse BEFORE INSERT ON effects"
                  " FOR EACH ROW WHEN (NEW.key = 'held') EXECUTE FUNCTION refuse()")
        stage.send(1, 2, key="held", partition=0)
        stage.send(*range(5), key="free", partition=1)
        assert stage.effects(5, key="free") == list(range(5))
        stage.sql("DROP TRIGGER refuse ON effects")
        assert stage.effects(2, key="held") == [1, 2]


def test_partitions_move_between_processes_and_back(postgres, database, kafka, topic):
    """Also from one that is frozen in the middle: the group gives it up, and it comes back."""
    stage = Stage(postgres, database, kafka, topic, partitions=4)
    quick = {"session_timeout_ms": 1_500, "heartbeat_interval_ms": 200}
    total = 0

    def send():
        nonlocal total
        for partition in range(4):
            stage.send(*range(total, total + 2), key=f"key-{partition}", partition=partition)
        total += 2

    with stage.consumer(instance="one", **quick) as one:
        send()
        with stage.consumer(instance="two", **quick) as two:
            send()
            time.sleep(1)
            one.freeze()
            send()
            for partition in range(4):
                stage.effects(total, key=f"key-{partition}")
            one.thaw()
            send()
            assert two.stop() == 0
            send()
            for partition in range(4):
                assert stage.effects(total, key=f"key-{partition}") == list(range(total))
