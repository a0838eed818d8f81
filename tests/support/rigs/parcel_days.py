"""The parcel service's two instances behind a load balancer, and the incidents of its bad days."""

import contextlib
import http.client
import itertools
import random
import subprocess
import threading
import time

from support.rigs.parcel_site import PARCELS, PATIENCE_S, STREAM
from support.rigs.relay import EXIT_OK, binary, environment

EXIT_DECISION = 3
REQUEST_INTERVAL_S = 0.05
PARCELS_PER_REQUEST = 3
#: The lowest limit that Redis takes for a value.
VALUE_BYTES_MAX = 1024 * 1024


def get(service, path):
    """(status, text) of one of the example's paths; the status is 0 if it does not listen."""
    connection = http.client.HTTPConnection("127.0.0.1", service.health_port, timeout=PATIENCE_S)
    with contextlib.closing(connection):
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException):
            return 0, ""


class Balancer:
    """Before each request it checks all instances, apart from one that is being deployed."""

    def __init__(self, site):
        self._site, self._dice = site, random.Random(1)
        self._in_service = list(site.services)
        self._lock, self._ends = threading.Lock(), threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self.requests = self.events = self.probes = 0
        self.complaints = []

    def __enter__(self):
        for service in self._in_service:
            self._await_readiness(service)
        self._thread.start()
        return self

    def __exit__(self, *_unused):
        self._ends.set()
        self._thread.join()
        for service in self._in_service:
            self._note_failures(service)

    def send(self, depot, parcels):
        with self._lock:
            ready = [each for each in self._in_service if self._passes_checks(each)]
            if not ready:
                self.complaints.append("a request was refused")
                return
            ready[self.requests % len(ready)].request(depot, parcels)
            self.requests += 1
            self.events += len(parcels)

    def deploy(self, service):
        """As a rolling update does. Returns the exit code."""
        with self._lock:
            self._in_service.remove(service)
        self._note_failures(service)
        code = service.stop()
        service.start()
        self._await_readiness(service)
        with self._lock:
            self._in_service.append(service)
        return code

    def _run(self):
        while not self._ends.wait(REQUEST_INTERVAL_S):
            try:
                self.send("hub", self._dice.sample(PARCELS, PARCELS_PER_REQUEST))
            except OSError as error:
                self.complaints.append(f"a request could not be sent: {error}")

    def _passes_checks(self, service):
        failed = [path for path in ("/livez", "/readyz") if get(service, path)[0] != 200]
        self.probes += 2
        self.complaints += [f"{path} has failed" for path in failed]
        return not failed

    def _await_readiness(self, service):
        self._site.until(lambda: get(service, "/readyz")[0] == 200, "the service to listen")

    def _note_failures(self, service):
        self._site.until(service.is_idle, "the requests' answers")
        if service.failed_requests():
            self.complaints.append("a request has failed")


class BadDays:
    """Each incident checks what /relay tells an operator, and ends when events arrive again."""

    def __init__(self, site):
        self._site = site
        self.balancer = Balancer(site)

    def redis_is_down(self):
        site = self._site
        self._wait_for_entries()
        site.redis.kill()
        site.until(lambda: any("NOT READY" in self._told(s) for s in site.services), "the outage")
        time.sleep(5)
        site.redis.start()
        self.wait_until_all_is_well()

    def the_password_is_rotated(self):
        """Both instances are deployed before the new password has reached them."""
        site = self._site
        site.password.change_at_server()
        for service in site.services:
            self.balancer.deploy(service)
        self._wait_until_both_tell("password")
        site.password.deliver_secret()
        self.wait_until_all_is_well()
        self._wait_for_entries()

    def deployments_while_a_key_waits(self):
        """Redis refuses one parcel's entry as too large, and the handler asks for it later."""
        site = self._site
        site.redis.call("CONFIG", "SET", "proto-max-bulk-len", str(VALUE_BYTES_MAX))
        before = site.logs().count("events wait for Redis")
        self.balancer.send("x" * VALUE_BYTES_MAX, ["bulky"])
        site.until(lambda: site.logs().count("events wait for Redis") > before, "the refusal")
        for service in itertools.islice(itertools.cycle(site.services), 4):
            self.balancer.send("hub", ["bulky"])
            self._wait_for_entries()
            assert self.balancer.deploy(service) == EXIT_OK, service.log_text()[-3000:]
        self._wait_for_entries()
        assert "bulky" not in {entry["key"] for entry in site.redis.entries(STREAM)}
        site.redis.call("CONFIG", "SET", "proto-max-bulk-len", "512mb")
        site.until(lambda: not site.server.query("SELECT 1 FROM outrider.dead_letters"), "the key")
        self.wait_until_all_is_well()

    def the_slot_is_lost_and_a_sent_row_purged(self):
        site = self._site
        sent = site.redis.call("XREVRANGE", STREAM, "+", "-", "COUNT", "1")[0][1][1]
        time.sleep(2)  # The row gets its receipt.
        with site.redis_out_of_memory():
            time.sleep(1)
            purged = site.server.query("DELETE FROM outbox WHERE id = %s RETURNING 1", (sent,))
            assert len(purged) == 1
            site.drop_the_slot()
        self._wait_until_both_tell("outrider repair")
        self.balancer.deploy(site.services[1])
        self._wait_until_both_tell("EVENTS MAY BE MISSING")
        told = self._command(site.services[0], "repair", "--apply", "--allow", "repeats")
        self._wait_for_entries()
        if told.returncode == EXIT_DECISION:
            # Nothing proves to the relay that the purged row was a sent one.
            self._wait_until_both_tell("GAPS")
            told = self._command(site.services[1], "gaps", "accept", "--all")
        assert told.returncode == EXIT_OK, told.stdout + told.stderr

    def wait_until_all_is_well(self):
        services = self._site.services
        self._site.until(lambda: all(get(s, "/relay")[0] == 200 for s in services), "both relays")

    @staticmethod
    def _told(service):
        return get(service, "/relay")[1]

    def _wait_until_both_tell(self, words):
        services = self._site.services
        self._site.until(lambda: all(words in self._told(s) for s in services), repr(words))

    def _wait_for_entries(self):
        redis = self._site.redis
        before = redis.call("XLEN", STREAM)
        self._site.until(lambda: redis.call("XLEN", STREAM) > before + 30, "new entries")

    @staticmethod
    def _command(service, *words):
        command = [binary(), *words, "-c", service.file]
        return subprocess.run(
            command, capture_output=True, text=True, timeout=300, env=environment(), check=False
        )
