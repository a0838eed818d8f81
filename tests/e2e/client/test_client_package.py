"""What others compile against: installed, found by a separate project, and its sample at work."""

import http.server
import os
import re
import subprocess
import threading
import time
import urllib.parse

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.packaging import order_service
from support.rigs.relay import ROOT, binary
from support.rigs.shipped_sql import run_file


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    """The component dev alone, below a prefix."""
    folder = tmp_path_factory.mktemp("client")
    run("cmake", "-S", os.path.join(ROOT, "packaging"), "-B", f"{folder}/build",
        f"-DOUTRIDER_PROGRAM={binary()}", "-DOUTRIDER_PLAIN=ON")
    run("cmake", "--install", f"{folder}/build", "--component", "dev", "--prefix",
        f"{folder}/prefix")
    assert not os.path.exists(f"{folder}/prefix/bin")
    return f"{folder}/prefix"


WRITER = """
#include <cstdio>
#include <outrider/client/emit.h>

int main(int, char** arguments) {
  PGconn* database = PQconnectdb(arguments[1]);
  try {
    outrider::emit(database, {"OrderPaid", "17", "{}"});
  } catch (const std::logic_error& error) {
    std::puts(error.what());
  }
  outrider::run_sql(database, "BEGIN");
  std::puts(outrider::emit(database, {"OrderPaid", "17", std::nullopt}).c_str());
  outrider::run_sql(database, "COMMIT");
  outrider::run_sql(database, "BEGIN");
  outrider::emit(database, {"OrderPaid", "18", "{}", "{}", "order"});
  try {
    outrider::emit(database, {"Order paid", "18", "{}"});
  } catch (const outrider::SqlError& error) {
    std::printf("%s %s\\n", error.sqlstate().c_str(), error.what());
  }
  PQfinish(database);
}
"""


def test_a_program_of_one_file_emits_in_its_transaction(prefix, tmp_path, postgres, database):
    run_file(postgres, database, "outbox_table.sql")
    run_file(postgres, database, "emit.sql")
    (tmp_path / "writer.cc").write_text(WRITER)
    environment = {**os.environ, "PKG_CONFIG_PATH": f"{prefix}/share/pkgconfig"}
    flags = run("pkg-config", "--cflags", "--libs", "outrider-emit", env=environment).split()
    assert "-lrdkafka" not in flags
    assert "-lrdkafka" in run("pkg-config", "--libs", "outrider-inbox", env=environment)
    run("g++", "-std=c++17", "writer.cc", "-o", "writer", *flags, cwd=tmp_path)
    outside, event, refused = run("./writer", postgres.dsn(database), cwd=tmp_path).splitlines()
    assert "BEGIN first" in outside
    assert refused.startswith("22023 an event type is")
    assert postgres.query("SELECT id::text, aggregate_id, payload FROM outbox", dbname=database) == [
        (event, "17", None)]


NUL_BYTES = r"""
#include <outrider/client/inbox.h>

int main(int, char** arguments) {
  const std::string tail("\0cd", 3);
  PGconn* database = PQconnectdb(arguments[1]);
  for (int i = 0; i < 5; ++i) {
    outrider::NewEvent event{"OrderPaid", "ab", "{}", "{}", "order"};
    std::string* texts[] = {&event.event_type, &event.aggregate_id, &*event.payload,
                            &*event.headers, &*event.aggregate_type};
    *texts[i] += tail;
    outrider::run_sql(database, "BEGIN");
    try {
      outrider::emit(database, event);
    } catch (const outrider::SqlError& error) {
      std::printf("%s %s ", error.sqlstate().c_str(), error.what());
    }
    std::puts(PQcmdStatus(outrider::run_sql(database, "COMMIT").get()));
  }
  PQfinish(database);
  for (int i = 0; i < 6; ++i) {
    outrider::InboxOptions options{arguments[1], "mail", {"t"}, {{"bootstrap.servers", ""}}, "dead"};
    std::string name = "client.id", value = "mail";
    std::string* texts[] = {&options.dsn, &options.consumer, &options.topics[0],
                            &options.dead_letter_topic, &name, &value};
    *texts[i] += tail;
    options.kafka[name] = value;
    try {
      outrider::Inbox inbox(options, [](PGconn*, const outrider::InboxEvent&) {});
    } catch (const std::invalid_argument& error) {
      std::puts(error.what());
    }
  }
}
"""


def test_no_argument_is_cut_at_a_nul_byte(prefix, tmp_path, postgres, database):
    run_file(postgres, database, "outbox_table.sql")
    run_file(postgres, database, "emit.sql")
    (tmp_path / "nul.cc").write_text(NUL_BYTES)
    environment = {**os.environ, "PKG_CONFIG_PATH": f"{prefix}/share/pkgconfig"}
    flags = run("pkg-config", "--cflags", "--libs", "outrider-inbox", env=environment).split()
    run("g++", "-std=c++17", "nul.cc", "-o", "nul", *flags, cwd=tmp_path)
    lines = run("./nul", postgres.dsn(database), cwd=tmp_path).splitlines()
    assert postgres.query("SELECT aggregate_id FROM outbox", dbname=database) == []
    for number, line in enumerate(lines[:5], 1):
        assert line.startswith(f"22021 parameter ${number} contains a NUL byte")
        assert line.endswith("ROLLBACK"), "the change must not commit without its event"
    assert [line.split('"')[1] for line in lines[5:]] == [
        "dsn", "consumer", "topics", "dead_letter_topic", "kafka", "kafka"]


@pytest.mark.full
def test_the_code_of_the_guide_compiles(prefix):
    with open(os.path.join(ROOT, "docs", "guides", "cpp.md"), encoding="utf-8") as guide:
        code = "".join(re.findall(r"```cpp\n(.*?)```", guide.read(), flags=re.S))
    assert "TestInbox" in code
    flags = run("pkg-config", "--cflags", "libpq", "rdkafka", "libpqxx").split()
    run("g++", "-std=c++17", "-fsyntax-only", f"-I{prefix}/include", *flags, "-xc++", "-",
        input=code)


class Provider:
    """Takes mails by HTTP as send-mail.sh sends them, and delivers each idempotency key once."""

    def __init__(self):
        self.requests, self.delivered, self.silent = [], {}, False
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                text = self.rfile.read(int(self.headers["Content-Length"])).decode()
                key = self.headers["Idempotency-Key"]
                provider.requests.append(key)
                provider.delivered.setdefault(key, dict(urllib.parse.parse_qsl(text)))
                while provider.silent:
                    time.sleep(0.05)
                try:
                    self.send_response(200)
                    self.end_headers()
                except OSError:
                    pass  # The sender was killed.

            def log_message(self, *_arguments):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_address[1]}/send"
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def close(self):
        self.silent = False
        self._server.shutdown()


@pytest.fixture
def provider():
    made = Provider()
    yield made
    made.close()


class Service:
    def __init__(self, program, *arguments, **environment):
        self._command = [program, *arguments]
        self._environment = {**os.environ, **environment}
        self._process = None

    def start(self):
        self._process = subprocess.Popen(self._command, env=self._environment,
                                         preexec_fn=cleanup.child_setup())

    def kill(self):
        self._process.kill()
        self._process.wait(20)

    def stop(self):
        self._process.terminate()
        return self._process.wait(30)


def test_the_example_passes_its_tests_and_repeats_a_mail_under_the_same_key(
        prefix, provider, postgres, database):
    programs = order_service.build(f"-DCMAKE_PREFIX_PATH={prefix}")
    order_service.run_its_tests(programs, postgres, database)
    waiting = "UPDATE mails SET due_at = now() WHERE sent_at IS NULL RETURNING event_id"
    ((event,),) = postgres.query(waiting, dbname=database)
    service = Service(programs / "mail_service", "send", postgres.dsn(database),
                      programs.parent / "send-mail.sh", MAIL_URL=provider.url)
    provider.silent = True
    service.start()
    wait_until(lambda: provider.requests, 20, "the mail at the provider")
    service.kill()
    provider.silent = False
    service.start()
    wait_until(lambda: not postgres.query(waiting, dbname=database), 30, "the mail to be sent")
    assert service.stop() == 0
    assert provider.requests == [event, event]
    assert provider.delivered[event]["text"] == "You pay 4990 cents."
