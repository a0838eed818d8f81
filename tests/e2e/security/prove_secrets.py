"""Marker secrets in every place a secret can stand, and no output ever shows one.

Each case fails in its own way; log at level debug with librdkafka's own debug lines, standard
output and error, every HTTP page, status, doctor and the process list are searched for the markers,
in the form written and in base64.
"""

import base64
import concurrent.futures
import glob
import os
import signal
import subprocess
import time

from support import cleanup
from support.rigs.log_messages import RELOAD_REFUSED
from support.servers.certificates import Authority
from support.rigs.control import socket_in
from support.proofs import say
from support.rigs.relay import Relay, binary, environment, pipeline
from support.rigs.rig import OUTBOX
from support.servers.secure_kafka import SecureKafka, unsigned_token
from support.servers.secure_postgres import SecurePostgres

PAGES = ("/", "/metrics", "/readyz", "/livez", "/status")
UNREACHABLE = "host=127.0.0.1 port=1 dbname=shop user=relay "
WATCH_S = 12


class _Search:
    """The markers, everything that was looked at, and what was found."""

    def __init__(self):
        self.markers = {}
        self.http_token = self.marker("http.token")
        self.looked = 0
        self.found = []

    def marker(self, place):
        """A secret for this place that occurs nowhere else."""
        value = f"Mark3r{len(self.markers)}x{os.urandom(6).hex()}"
        self.markers[place] = value
        return value

    def look(self, where, text):
        self.looked += len(text)
        for place, value in self.markers.items():
            forms = (value, base64.b64encode(value.encode()).decode().rstrip("="))
            if any(form in text for form in forms):
                self.found.append(f"the secret of {place} in {where}")

    def look_at_processes(self):
        """Command lines of everything that runs, except of this program itself."""
        for path in glob.glob("/proc/[0-9]*/cmdline"):
            try:
                with open(path, "rb") as file:
                    line = file.read().decode(errors="replace")
            except OSError:
                continue
            if "outrider" in line and path != f"/proc/{os.getpid()}/cmdline":
                self.look("the process list", line)

    def look_at_relay(self, relay, case):
        for page in PAGES:
            for token in (None, self.http_token):
                self.look(f"{page} ({case})", relay.get(page, token=token)[1])
        if relay.running():
            for words in (("status",), ("status", "--json"), ("dead-letters", "list")):
                self.run(case, *words, "-c", relay.config_path)
        self.look(f"the log ({case})", relay.log_text())
        self.look_at_processes()

    def run(self, case, *words, env=None):
        """Run a command, search what it says; its exit code and both outputs."""
        done = subprocess.run([binary(), *words], capture_output=True, text=True, timeout=60,
                              check=False, env={**environment(), **(env or {})})
        self.look(f"outrider {words[0]} ({case})", done.stdout + done.stderr)
        return done.returncode, done.stdout + done.stderr


def prove(short):
    search = _Search()
    with SecurePostgres(Authority("database authority")) as cluster, SecureKafka() as kafka:
        cases = _Cases(search, cluster, kafka)
        running = cases.start_relays()
        cases.commands()
        cases.process_list()
        began = time.monotonic()
        cases.doctor()
        time.sleep(max(0.0, WATCH_S - (time.monotonic() - began)))
        for case, relay in running.items():
            search.look_at_relay(relay, case)
        cases.reload_and_crash(running["only the dead letters wait"])
        for case, relay in running.items():
            search.look(f"the log ({case})", relay.log_text())
            relay.close()
    say(f"{len(search.markers)} secrets in {len(cases.done)} cases, {search.looked:,} characters of"
        " output searched")
    for case, told in cases.done.items():
        say(f"{case}: {told}")
    assert len(cases.done) >= 10
    assert not search.found, "; ".join(dict.fromkeys(search.found))


class _Cases:
    """What goes wrong, each with secrets of its own."""

    def __init__(self, search, cluster, kafka):
        self.search, self.cluster, self.kafka = search, cluster, kafka
        self.directory = cleanup.temporary_directory("outrider-secrets-")
        self.done = {}

    # Relays that run ----------------------------------------------------------------------------

    def start_relays(self):
        """Every case that needs time to fail, all at once."""
        m = self.search.marker
        good = m("the database's password, from a variable")
        self.cluster.query(f"CREATE ROLE relay LOGIN SUPERUSER PASSWORD '{good}'")
        self.cluster.query(OUTBOX.format(table="public.outbox", payload="text"))
        dsn = self.cluster.encrypted_dsn("postgres", "relay", "${env:DATABASE_SECRET}")
        certificate, key = self.kafka.authority.issue("relay", password="the right one")
        mutual = {"ssl_certificate_location": certificate, "ssl_key_location": key}
        token = unsigned_token(subject="relay")
        self.search.markers["the token"] = token
        login = self.kafka.login
        made = {
            "only the dead letters wait": (
                dsn, login("PLAIN", "${file:" + self._file("right") + "}")),
            "wrong password of Kafka": (dsn, login("PLAIN", m("sasl.password"))),
            "wrong SCRAM password of Kafka": (
                dsn, login("SCRAM-SHA-512", "${file:" + self._file(m("a file for sasl")) + "}")),
            "wrong password of the key": (
                dsn, self.kafka.reach("MTLS", ssl_key_password=m("ssl.key.password"), **mutual)),
            "key written out, and broken": (dsn, self.kafka.reach(
                "MTLS", ssl_key_pem=m("ssl.key.pem"), ssl_certificate_location=certificate)),
            "keystore with a wrong password": (dsn, self.kafka.reach(
                "MTLS", ssl_keystore_location=certificate,
                ssl_keystore_password=m("ssl.keystore.password"))),
            "wrong password of the database": (
                self.cluster.encrypted_dsn("postgres", "relay", m("source.dsn")), login("PLAIN")),
            "unreachable database": (
                f"postgresql://relay:{m('source.dsn as URI')}@127.0.0.1:1/shop", login("PLAIN")),
            "token of no use": (dsn, {
                **self.kafka.reach("TLS", security_protocol="sasl_ssl",
                                   sasl_mechanism="OAUTHBEARER"),
                "oauth": {"token_file": self._file(token)}}),
        }
        relays, http_token = {}, self._file(self.search.http_token)
        for number, (case, (source, section)) in enumerate(made.items()):
            one = pipeline(source, "", slot=f"secrets_{number}", topic="secrets", kafka=section)
            one["kafka"]["properties"]["debug"] = "all"
            one["dead_letters"] = {"dsn": UNREACHABLE + "password="
                                   + m(f"dead_letters.dsn, {case}")}
            relay = Relay(one, log_level="debug", env={"DATABASE_SECRET": good})
            socket_in(relay)
            relay.config["http"]["token"] = "${file:" + http_token + "}"
            relay.write_config()
            relays[case] = relay.start(wait_ready=False)
        self._relays = relays
        return relays

    def reload_and_crash(self, relay):
        """A broken file at SIGHUP, and a process that dies by a signal of its own fault."""
        secret = self.search.marker("a broken file at SIGHUP")
        relay.config["pipelines"][0]["source"]["dsn"] = {"password": secret}
        relay.write_config()
        os.kill(relay.pid, signal.SIGHUP)
        relay.wait_for_log(RELOAD_REFUSED, 10)
        self.search.look_at_relay(relay, "SIGHUP")
        relay.stop(signal.SIGABRT)
        assert relay.exit_code() == -signal.SIGABRT, relay.exit_code()
        self.done["broken file at SIGHUP"] = "refused as a whole"
        self.done["crash"] = "ended by SIGABRT"
        for case, other in self._relays.items():
            if other is not relay:
                code = other.exit_code()
                self.done[case] = ("waits, not ready" if code is None else f"exit code {code}")
                assert code is None or code in (69, 78), (case, code)

    # Commands that end --------------------------------------------------------------------------

    def commands(self):
        """Configurations that cannot be right; each is said, and none with the secret."""
        m = self.search.marker
        wrong_options = {
            "misspelt key in a dsn": {"dsn": f"host=h pasword={m('a misspelt key')}"},
            "second word behind a password": {"dsn": f"host=h password=top {m('a second word')}"},
            "percent sign in a URI": {
                "dsn": f"postgresql://relay:100%{m('a URI that is none')}@h/shop"},
            "list in place of a dsn": {"dsn": [f"password={m('a list')}"]},
            "unknown option": {"dsn": "host=h", "password": m("an unknown option")},
        }
        for case, source in wrong_options.items():
            one = pipeline("", "h:1")
            one["source"].update(source)
            self._check(case, one)
        wrong_properties = {
            "unknown Kafka property": {"sasl.pasword": m("an unknown property")},
            "Kafka property of another kind": {"linger.ms": m("a number")},
            "list in place of a property": {"sasl.password": [m("a list of one")]},
            "key written out": {"security.protocol": "ssl",
                                "ssl.key.pem": m("ssl.key.pem in check-config")},
        }
        for case, properties in wrong_properties.items():
            self._check(case, pipeline("host=h", "h:1", kafka={"properties": properties}))
        self._check("no broker's address", pipeline("host=h", f"user:{m('an address')}@h:1:2"))
        self._printed()

    def _check(self, case, one):
        relay = Relay(one)
        codes = [self.search.run(case, *words, "-c", relay.config_path)[0]
                 for words in (("check-config",), ("check-config", "--print"), ("run",))]
        relay.close()
        self.done[case] = f"check-config ended with {codes[0]}, run with {codes[2]}"

    def _printed(self):
        """A configuration that is right, shown: every secret masked."""
        m = self.search.marker
        one = pipeline(f"host=h password={m('a printed dsn')}", "h:1", kafka={"properties": {
            "sasl.password": m("a printed sasl.password"),
            "ssl.key.password": m("a printed ssl.key.password"),
            "ssl.keystore.password": m("a printed ssl.keystore.password")}})
        one["dead_letters"] = {"dsn": f"postgresql://u:{m('a printed URI')}@h/d"}
        relay = Relay(one)
        relay.config["http"]["token"] = m("a printed http.token")
        relay.write_config()
        code, text = self.search.run(
            "print", "check-config", "--print", "-c", relay.config_path, "--set",
            f"pipelines.0.source.dsn=host=h password={m('a printed --set')}",
            env={"OUTRIDER_PIPELINES__0__DEAD_LETTERS__DSN":
                 f"host=h password={m('a printed variable')}"})
        relay.close()
        assert code == 0 and text.count("***") == 6, text
        self.done["the effective configuration"] = f"exit code {code}, {text.count('***')} masked"

    def process_list(self):
        """--set and --dsn on the command line: gone from the list of processes at once."""
        m = self.search.marker
        dsn = f"host=127.0.0.1 port=1 dbname=shop user=relay password={m('--set')}"
        relay = Relay(pipeline("host=h", self.kafka.bootstrap_servers, slot="listed"),
                      arguments=["--set", f"pipelines.0.source.dsn={dsn}",
                                 "--set=pipelines.0.kafka.properties.sasl.password=" + m("--set=")])
        relay.start(wait_ready=False)
        cleanup.wait_until(lambda: relay.get("/livez")[0] == 200, 10, "the relay")
        with open(f"/proc/{relay.pid}/cmdline", encoding="utf-8") as file:
            shown = file.read().replace("\0", " ").strip()
        self.search.look_at_relay(relay, "--set")
        relay.stop()
        self.search.look("the log (--set)", relay.log_text())
        relay.close()
        assert "source.dsn=***" in shown, shown
        self.done["secrets on the command line"] = f"shown as {shown[-40:]}"

    def doctor(self):
        """Of everything that runs, and of what does not answer."""
        m = self.search.marker
        lost = Relay(pipeline(UNREACHABLE + f"password={m('a dsn for doctor')}", "127.0.0.1:1",
                              kafka={"properties": {"sasl.password": m("a login for doctor"),
                                                    "security.protocol": "sasl_plaintext",
                                                    "sasl.mechanism": "PLAIN",
                                                    "sasl.username": "relay"}}))
        paths = {"nothing answers": lost.config_path}
        for case in ("wrong password of Kafka", "wrong password of the database",
                     "wrong password of the key"):
            paths[case] = self._relays[case].config_path
        environ = {"DATABASE_SECRET":
                   self.search.markers["the database's password, from a variable"]}
        administrator = UNREACHABLE + f"password={m('init --dsn')}"
        words = [(f"doctor, {case}", "doctor", "-c", path, *more)
                 for case, path in paths.items() for more in (("--all",), ("--json",))]
        words += [("init", "init", "--apply", "-c", lost.config_path, "--dsn", administrator),
                  ("teardown", "teardown", "--yes", "-c", lost.config_path)]
        with concurrent.futures.ThreadPoolExecutor(len(words)) as pool:
            runs = [pool.submit(self.search.run, *each, env=environ) for each in words]
            time.sleep(1)
            # A process shows its --dsn until main() runs; test_process_list.py checks the masking.
            runs[[each[0] for each in words].index("init")].result()
            self.search.look_at_processes()
            codes = sorted({each.result()[0] for each in runs})
        lost.close()
        self.done["doctor, init, teardown"] = f"exit codes {codes}"

    def _file(self, content):
        path = os.path.join(self.directory, os.urandom(6).hex())
        with open(path, "w", encoding="ascii") as out:
            out.write(content + "\n")
        os.chmod(path, 0o600)
        return path
