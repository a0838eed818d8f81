"""A throw-away Redis on a free loopback port, which syncs each write, and is read by redis-cli."""

import json
import subprocess

from support import cleanup
from support.process import OwnedProcess, start_server


class RedisServer(OwnedProcess):
    def __init__(self):
        self.port = cleanup.free_port()
        self._directory = cleanup.temporary_directory("outrider-redis-")
        self.log_path = f"{self._directory}/redis.log"

    def __enter__(self):
        return self.start()

    def __exit__(self, *_unused):
        self.kill()

    def start(self):
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(self.port), "--save", ""]
        command += ["--appendonly", "yes", "--appendfsync", "always", "--dir", self._directory]
        self._process = start_server(command, self.log_path)
        cleanup.wait_until(lambda: self._run("PING").stdout == '"PONG"\n', 60, "Redis", 0.05)
        return self

    def _run(self, *words):
        command = ["redis-cli", "-h", "127.0.0.1", "-p", str(self.port), "-e", "--json", *words]
        return subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)

    def call(self, *words):
        done = self._run(*words)
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    def entries(self, stream):
        """Each entry's fields as a dict, in the stream's order."""
        return [
            dict(zip(words[::2], words[1::2], strict=True))
            for _id, words in self.call("XRANGE", stream, "-", "+")
        ]
