"""Processes that write an outbox through a real framework.

A writer reads one command a line, and prints "done" after its commit:

    create                       the framework creates its table
    write KEY JSON…              one transaction with these events
    schedule ID EPOCH KEY JSON   a timer for an event, if the framework has timers
    poll                         the application's old poller sends all rows
"""

import os
import select
import subprocess
from pathlib import Path

from support import cleanup
from support.downloads import fetch
from support.paths import SUPPORT

_SOURCES = Path(__file__).with_name("writers")
_TIMEOUT_S = 180


def hibernate():
    libraries = f"{fetch.jars('hibernate', 'hibernate_pom.xml')}/*"
    classes = cleanup.temporary_directory("outrider-hibernate-")
    source = _SOURCES / "HibernateWriter.java"
    fetch.run("javac", "-proc:none", "-cp", libraries, "-d", classes, source)
    return ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{classes}:{libraries}", source.stem]


def typeorm():
    modules = fetch.node_modules("typeorm", "typeorm@1.1.4", "pg@8.23.1")
    return ["env", f"NODE_PATH={modules}", "node", _SOURCES / "typeorm_writer.js"]


def faststream():
    requirements = (SUPPORT / "downloads/faststream-requirements.txt").read_text()
    return [fetch.python_with("faststream", requirements), _SOURCES / "faststream_writer.py"]


class Writer:
    """`command` comes from one of the functions above."""

    def __init__(self, command, database_url):
        self._process = subprocess.Popen(
            [*command, database_url],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=fetch.for_a_tool(os.environ),
            preexec_fn=cleanup.child_setup(),
        )

    def do(self, *words):
        print(*words, file=self._process.stdin, flush=True)
        answered, _, _ = select.select([self._process.stdout], [], [], _TIMEOUT_S)
        assert answered and self._process.stdout.readline() == "done\n", words

    def close(self):
        self._process.kill()
        self._process.communicate()
