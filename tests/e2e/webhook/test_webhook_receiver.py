"""The manual's way to a verified webhook as it is written, and its receiver."""

import contextlib
import http.client
import shutil
import sqlite3
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

from support import cleanup
from support.cleanup import wait_until
from support.downloads import standard_webhooks
from support.rigs.quickstart import PASSWORD, Terminal, blocks, first_terminal
from support.rigs.relay import ROOT
from support.servers.postgres_cluster import PostgresCluster
from support.servers.webhook_receiver import SECRET

RECEIVER = "docs/examples/webhook/receiver.py"


def test_the_guide_reaches_a_verified_webhook_in_five_commands(tmp_path):
    (commands,) = blocks("docs/guides/sinks/webhook.md", "A first webhook")
    assert len(commands.replace("\\\n", "").splitlines()) == 5
    log = tmp_path / "log"
    with PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster:
        cluster.create_database("shop")
        terminal = Terminal(cluster, None, tools=("openssl", "python3"))
        Path(terminal.folder, RECEIVER).parent.mkdir(parents=True)
        shutil.copy(Path(ROOT, RECEIVER), Path(terminal.folder, RECEIVER))
        # A job in the background ignores Ctrl-C.
        commands = "trap 'kill $!' EXIT\n" + commands.replace("8080", str(cleanup.free_port()))
        with first_terminal(terminal, commands, log):
            printed = f"verified {terminal.event_type} b'{{}}'"
            wait_until(lambda: printed in log.read_text(), 120, "the receiver to print the event")
        written = Path(terminal.folder, "webhook.yaml").read_text(encoding="utf-8")
        assert not any(secret in written for secret in ("whsec_", PASSWORD, cluster.password))


def test_the_manuals_receiver_verifies_and_deduplicates(tmp_path):
    port = cleanup.free_port()
    signer = standard_webhooks.library().Webhook(SECRET)

    def post(name, body, signed=None, age_s=0, event=None):
        time = datetime.now(UTC) - timedelta(seconds=age_s)
        headers = {
            "webhook-id": name,
            "outrider-id": event or name,
            "webhook-timestamp": str(int(time.timestamp())),
            "webhook-signature": "v1,b3RoZXI= " + signer.sign(name, time, signed or body),
        }
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
            with contextlib.suppress(ConnectionRefusedError):
                connection.request("POST", "/", body, headers)
                return connection.getresponse().status
        return None

    command = [sys.executable, Path(ROOT, RECEIVER), str(port)]
    with subprocess.Popen(command, cwd=tmp_path, env={"WEBHOOK_SECRET": SECRET}) as receiver:
        try:
            assert wait_until(lambda: post("a", b"1"), 60, "the receiver") == 204
            assert (post("a", b"1"), post("b", b"2")) == (204, 204)
            assert post("republished", b"1", event="a") == 204
            assert post("a", b"1", event="replayed") == 204
            assert (post("c", b"forged", signed=b"3"), post("d", b"4", age_s=600)) == (401, 401)
        finally:
            receiver.kill()
    with contextlib.closing(sqlite3.connect(tmp_path / "events.db")) as stored:
        assert stored.execute("SELECT id, body FROM events").fetchall() == [
            ("a", b"1"),
            ("b", b"2"),
        ]
