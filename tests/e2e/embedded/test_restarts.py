"""Relays that start and stop under load leave nothing behind, and lose and reorder no event.

The parts `asan` and `tsan` of ./dev test full run the long form with a sanitized library.
"""

import collections
import contextlib
import itertools
import os
import random
import select
import time
from pathlib import Path

import pytest

from support import cleanup
from support.rigs.embedded_site import HANDLER, EmbeddedSite, service, to_kafka
from support.rigs.relay import EXIT_OK
from support.rigs.rig import first_appearances
from support.rigs.webhook_site import PATIENCE_S, until

POLLING = "source.mode=polling"
KEYS = [f"key-{number}" for number in range(8)]
#: The relays that share the process in each cycle. Twice the same is a relay and its standby.
COMPANIES = (
    ("single",),
    ("batched", "kafka"),
    ("polled", "polled_to_kafka"),
    ("single", "single"),
    ("abandoned",),
    ("single", "batched"),
)


class Restarts:
    def __init__(self, sites, process, events_file, consumer):
        self.sites, self.process = sites, process
        self.events_file, self.consumer = events_file, consumer
        self.random = random.Random(97)
        assert self.ask("ready") == []
        self.at_rest = self.resources()

    def resources(self):
        """The process's threads, and what its descriptors lead to."""
        folder = Path(f"/proc/{self.process.pid}")
        with contextlib.suppress(FileNotFoundError):  # A descriptor was closed meanwhile.
            descriptors = {each.name: os.readlink(each) for each in (folder / "fd").iterdir()}
            return sorted(os.listdir(folder / "task")), descriptors
        return None

    def ask(self, *words, meanwhile=lambda: None):
        print(*words, file=self.process.stdin, flush=True)
        meanwhile()
        patience_s = PATIENCE_S * cleanup.TIME_SCALE
        assert select.select([self.process.stdout], [], [], patience_s)[0], f"{words} hangs"
        answer = self.process.stdout.readline().split()
        assert answer, f"{words} has ended the process with {self.process.wait(PATIENCE_S)}"
        assert answer[:1] == ["ok"], f"{words} has failed; see the standard error"
        return answer[1:]

    def write(self, company):
        for name in dict.fromkeys(company):
            keys = self.random.choices(KEYS, k=self.random.randint(1, 30))
            self.sites[name].write(*keys, topic=self.sites[name].name)

    def start(self, company):
        self.ask("start", *(self.sites[name].relay.config_path for name in company))

    def cycle(self, company, waits_until_ready, verb):
        self.write(company)
        if company == ("abandoned",):
            self.ask("abandon", self.sites["abandoned"].relay.config_path)
        else:
            handled = self.events_file.stat().st_size
            self.start(company)
            if waits_until_ready:
                self.ask("ready")
                until(lambda: self.events_file.stat().st_size > handled, "a first event")
                if "kafka" in company:
                    assert self.sites["kafka"].relay.get("/metrics", PATIENCE_S)[0] == 200
            for _transaction in range(self.random.randint(1, 4)):
                time.sleep(self.random.uniform(0, 0.01))
                self.write(company)
            codes = self.ask(verb, meanwhile=lambda: self.write(company))
            assert codes == [str(EXIT_OK)] * len(company)
        self.assert_nothing_is_left(company)

    def assert_nothing_is_left(self, company):
        """The kernel lists a thread, and the server a session, for a moment after its end."""
        with contextlib.suppress(TimeoutError):
            cleanup.wait_until(lambda: self.resources() == self.at_rest, 1, "the threads' end")
        assert self.resources() == self.at_rest
        for site in map(self.sites.get, company):
            until(lambda site=site: not site.sessions(), "the sessions' end")
            assert not (site.cluster.slot(site.name) or {}).get("active")

    def arrivals(self, site):
        if "kafka" in site.pipeline:
            return [int(record.value) for record in self.consumer.read(site.name)]
        lines = [line.split() for line in self.events_file.read_text().split("\n")[:-1]]
        return [int(number) for pipeline, number in lines if pipeline == site.name]

    def send_the_rest(self):
        self.start(self.sites)
        for site in self.sites.values():
            until(lambda site=site: set(self.arrivals(site)) >= set(site.keys), "every event")
        assert set(self.ask("stop")) == {str(EXIT_OK)}
        self.assert_nothing_is_left(self.sites)


@pytest.fixture
def sites(postgres, kafka):
    sinks = {
        "single": HANDLER,
        "batched": ["handler.batch_events_max=10"],
        "abandoned": HANDLER,
        "kafka": to_kafka(kafka),
        "polled": [*HANDLER, POLLING],
        "polled_to_kafka": [*to_kafka(kafka), POLLING],
    }
    with contextlib.ExitStack() as stack:
        made = {
            name: stack.enter_context(contextlib.closing(EmbeddedSite(postgres, sink)))
            for name, sink in sinks.items()
        }
        for name, site in made.items():
            site.relay.config["log"] = {"level": "warn"}
            if name != "kafka":
                del site.relay.config["http"]
            site.relay.write_config()
        yield made


@pytest.mark.parametrize("cycles", [18, pytest.param(200, marks=pytest.mark.full)])
def test_starts_and_stops_leave_nothing_behind(sites, consumer, tmp_path, cycles):
    # Each company is stopped in each way, and also before it is ready.
    manners = [(True, "stop"), (False, "signal"), (True, "signal"), (True, "stop"), (False, "stop")]
    plan = itertools.cycle(itertools.product(manners, COMPANIES))
    with service("restarting_service", tmp_path / "events") as process:
        restarts = Restarts(sites, process, tmp_path / "events", consumer)
        for manner, company in itertools.islice(plan, cycles):
            restarts.cycle(company, *manner)
        early = {name: len(restarts.arrivals(site)) for name, site in sites.items()}
        restarts.send_the_rest()
        process.stdin.close()
        assert process.wait(PATIENCE_S) == 0, "a sanitizer has found a leak or a race"

    for name, site in sites.items():
        arrivals = restarts.arrivals(site)
        print(f"{name}: {len(site.keys)} events, {early[name]} of them during the cycles")
        site.assert_complete_and_in_order(first_appearances(arrivals))
        # No stop was forced while a handler had taken an event, so none may come twice.
        assert [
            number for number, times in collections.Counter(arrivals).items() if times > 1
        ] == []
