"""Real frameworks write their outbox from two processes, and `init` alone configures polling."""

import collections
import contextlib
import itertools
import json
import shutil
import time

import pytest

from e2e.frameworks import writer
from e2e.frameworks.init_follower import InitFollower
from support.rigs.starter import Starter

pytestmark = pytest.mark.full

KEYS = ("order-1", "order-2", "order-3")
DAY_S = 86_400


class Application:
    """Its two processes take turns. `unsent` has the numbers of each key's events, in order."""

    def __init__(self, writers):
        self._writers = itertools.cycle(writers)
        self._numbers = itertools.count(1)
        self.unsent = collections.defaultdict(list)

    def do(self, *words):
        next(self._writers).do(*words)

    def event(self, key):
        self.unsent[key].append(next(self._numbers))
        return f'{{"n":{self.unsent[key][-1]}}}'

    def write(self, turns, events_each=1):
        for key in KEYS * turns:
            self.do("write", key, *(self.event(key) for _ in range(events_each)))

    def count(self):
        return sum(map(len, self.unsent.values()))


@pytest.fixture
def starter(postgres, database, kafka, topic):
    with contextlib.closing(Starter(postgres, database, kafka, topic.replace("-", "_"))) as made:
        appended = {"message.timestamp.type": "LogAppendTime"}
        kafka.create_topics(made.name, partitions=3, config=appended)
        yield made


@pytest.fixture
def application(starter, framework):
    """An application whose old poller has sent some rows, and has left others waiting."""
    cluster, command = starter.cluster, framework()
    url = f"postgresql://{cluster.host}:{cluster.port}/{starter.database}?user={cluster.superuser}"
    with (
        contextlib.closing(writer.Writer(command, url)) as first,
        contextlib.closing(writer.Writer(command, url)) as second,
    ):
        made = Application([first, second])
        made.do("create")
        made.write(turns=10, events_each=10)
        made.do("poll")
        made.unsent.clear()
        # New rows now fill the holes, so their places in the table do not tell their order.
        starter.sql("VACUUM")
        made.write(turns=40)
        yield made


def arrived(records):
    numbers = collections.defaultdict(list)
    for record in records:
        numbers[record.key.decode()].append(json.loads(record.value)["n"])
    return numbers


def needing(tool, framework):
    missing = pytest.mark.skipif(not shutil.which(tool), reason=f"{tool} is not installed")
    return pytest.param(framework, marks=missing)


@pytest.mark.parametrize(
    "framework",
    [needing("javac", writer.hibernate), needing("npm", writer.typeorm), writer.faststream],
)
def test_exactly_the_waiting_rows_arrive_in_key_order(starter, application, consumer):
    user = InitFollower(starter)
    assert f"will send {application.count()} row(s)" in user.follow(rows_wait=True)
    starter.command("doctor")
    starter.command("run", "--until-idle", "1")
    assert arrived(consumer.read(starter.name)) == application.unsent

    assert "warning" not in user.follow(rows_wait=False)
    application.write(turns=20, events_each=3)
    starter.start()
    consumer.wait_for(starter.name, application.count())
    application.write(turns=20, events_each=3)
    assert arrived(consumer.read_until(starter.name, application.count())) == application.unsent


@pytest.mark.parametrize("framework", [writer.faststream])
def test_no_timer_fires_early(starter, application, consumer):
    for key in KEYS:
        application.do("schedule", key, int(time.time()) + DAY_S, key, '{"n":"tomorrow"}')
    application.write(turns=2)
    told = InitFollower(starter).follow(rows_wait=True)
    starter.start()
    assert arrived(consumer.read_until(starter.name, application.count())) == application.unsent
    assert f"will send {application.count()} row(s)" in told

    due, key = int(time.time()) + 5, "order-with-timers"
    for timer in range(4):
        application.do("schedule", timer, due, key, application.event(key))
    records = consumer.read_until(starter.name, application.count())
    assert arrived(records) == application.unsent
    assert min(each.timestamp_ms for each in records if each.key == key.encode()) >= due * 1000


@pytest.mark.parametrize("framework", [writer.faststream])
def test_a_timer_that_has_fired_can_be_set_again(starter, application, consumer):
    """The library ignores a timer whose id is in the table, so a sent row must not stay there."""
    InitFollower(starter).follow(rows_wait=True)
    for _ in range(2):
        application.do(
            "schedule", "reminder", int(time.time()), KEYS[0], application.event(KEYS[0])
        )
        starter.command("run", "--until-idle", "1")
    assert arrived(consumer.read(starter.name)) == application.unsent
