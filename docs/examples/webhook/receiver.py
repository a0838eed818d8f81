"""Verifies webhooks and stores each event once: WEBHOOK_SECRET=... python3 receiver.py PORT"""

import base64
import contextlib
import hmac
import http.server
import os
import sqlite3
import sys
import time

KEY = base64.b64decode(os.environ["WEBHOOK_SECRET"].removeprefix("whsec_"))


class Receiver(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def is_signed(self, body: bytes) -> bool:
        sent = self.headers.get("webhook-timestamp", "")
        signed = f"{self.headers['webhook-id']}.{sent}.".encode() + body
        right = b"v1," + base64.b64encode(hmac.digest(KEY, signed, "sha256"))
        given = self.headers.get("webhook-signature", "").encode().split()
        matches = any(hmac.compare_digest(right, each) for each in given)
        return matches and abs(time.time() - int(sent)) < 300

    def store(self, body: bytes) -> None:
        # Do the event's work in the transaction that records its ids. A republished or retried
        # event keeps only outrider-id, and only webhook-id is signed.
        columns = "id PRIMARY KEY, event, body, UNIQUE (event, body)"
        with contextlib.closing(sqlite3.connect("events.db", timeout=20)) as db, db:
            db.execute(f"CREATE TABLE IF NOT EXISTS events ({columns})")
            row = (self.headers["webhook-id"], self.headers["outrider-id"], body)
            if db.execute("INSERT OR IGNORE INTO events VALUES (?, ?, ?)", row).rowcount:
                print("verified", self.headers["outrider-type"], body, flush=True)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if signed := self.is_signed(body):
            self.store(body)
        self.send_response(204 if signed else 401)
        self.send_header("content-length", "0")
        self.end_headers()


http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver).serve_forever()
