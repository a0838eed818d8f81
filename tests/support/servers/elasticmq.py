"""ElasticMQ on loopback: a server with SQS's interface that deduplicates and checks no signature.

Its jars come from Maven Central into build/elasticmq. Queues live in memory only.
"""

import base64
import collections
import contextlib
import functools
import http.client
import itertools
import json
import os
import threading
from pathlib import Path

from support import cleanup
from support.downloads import aws_tools
from support.downloads.fetch import jars
from support.paths import SUPPORT
from support.process import OwnedProcess, start_server

_numbers = itertools.count(1)
# The optimising compiler would cost a short-lived server more than it saves.
_SHORT_LIVED = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData")
_CONFIG = """
include classpath("application.conf")
node-address {{ host = "127.0.0.1", port = {port} }}
rest-sqs {{ bind-hostname = "127.0.0.1", bind-port = {port}, sqs-limits = strict }}
rest-stats {{ enabled = false, bind-hostname = "127.0.0.1" }}
pekko.loglevel = INFO
"""

TIMEOUT_S = 120
REGION = "eu-west-1"
CREDENTIALS = {
    **aws_tools.no_identity(),
    "AWS_ACCESS_KEY_ID": "DUMMYKEY",
    "AWS_SECRET_ACCESS_KEY": "Dummy/Secret+Key",
}


class Message(collections.namedtuple("Message", "body attributes group deduplication_id")):
    """A String attribute is str, a Binary one bytes. A standard queue gives None for the ids."""

    @property
    def headers(self):
        return self.attributes

    @property
    def value(self):
        """The record's value, decoded as docs/guides/sinks/sqs.md says."""
        encoding = self.attributes.get("outrider.body")
        if encoding == "base64":
            return base64.b64decode(self.body)
        return {None: self.body.encode(), "empty": b"", "null": None}[encoding]


class SqsError(RuntimeError):
    pass


def fetch_libs():
    return str(jars("elasticmq/libs", "elasticmq_pom.xml"))


def sqs_section(queue, endpoint=None, **more):
    """The `sqs:` of a pipeline. `queue` is a Queue, or a URL."""
    url = queue if isinstance(queue, str) else queue.url
    proxied = {"endpoint": endpoint} if endpoint else {}
    return {"queue_url": url, "aws_region": REGION, **proxied, **more}


def _message(received):
    attributes = {
        name: base64.b64decode(value["BinaryValue"])
        if value["DataType"] == "Binary"
        else value["StringValue"]
        for name, value in (received.get("MessageAttributes") or {}).items()
    }
    system = received.get("Attributes") or {}
    ids = system.get("MessageGroupId"), system.get("MessageDeduplicationId")
    return Message(received["Body"], attributes, *ids)


class Queue:
    def __init__(self, server, name, url):
        self.server = server
        self.name = name
        self.url = url
        self.drained = []

    def count(self):
        """Messages that are in the queue now."""
        name = "ApproximateNumberOfMessages"
        return int(self._call("GetQueueAttributes", AttributeNames=[name])["Attributes"][name])

    def drain(self):
        """Receives and deletes all that is there now; each group comes in its order."""
        return self._drain(self._call)

    def drain_with_boto3(self):
        with contextlib.closing(Boto3()) as boto3:
            return self.drain_by(boto3)

    def drain_by(self, boto3):
        return self._drain(functools.partial(boto3.call, self.server.endpoint, QueueUrl=self.url))

    def wait_for(self, count, timeout_s=90):
        """All that has been drained, once that is `count` messages or more."""

        def enough():
            self.drain()
            return len(self.drained) >= count

        cleanup.wait_until(enough, timeout_s, f"{count} messages in queue {self.name}")
        return list(self.drained)

    def delete(self):
        self._call("DeleteQueue")

    def _call(self, action, **parameters):
        return self.server.call(action, QueueUrl=self.url, **parameters)

    def _drain(self, call):
        first = len(self.drained)
        while batch := call(
            "ReceiveMessage",
            MaxNumberOfMessages=10,
            VisibilityTimeout=3600,
            AttributeNames=["All"],
            MessageAttributeNames=["All"],
        ).get("Messages"):
            self.drained += map(_message, batch)
            entries = [
                {"Id": str(number), "ReceiptHandle": message["ReceiptHandle"]}
                for number, message in enumerate(batch)
            ]
            assert not call("DeleteMessageBatch", Entries=entries).get("Failed")
        return self.drained[first:]


class Boto3(aws_tools.Conversation):
    """The stock client and its signer, which live in an environment of their own."""

    def __init__(self):
        python = aws_tools.signers_python()
        super().__init__(python, "-I", SUPPORT / "clients/sqs_boto3.py", env=CREDENTIALS)

    def call(self, endpoint, action, **parameters):
        return self._ask("call", endpoint=endpoint, region=REGION, action=action, of=parameters)

    def authorization(self, url, headers, body, keys):
        """botocore's Authorization header for this POST, at the time in its X-Amz-Date."""
        return self._ask("sign", url=url, headers=headers, body=body, keys=keys, region=REGION)

    def _ask(self, what, **arguments):
        return json.loads(self.ask(json.dumps([what, arguments])))


class ElasticMq(OwnedProcess):
    """`measured`: with the optimising compiler, for a benchmark."""

    def __init__(self, measured=False, heap="1g"):
        self.port = cleanup.free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        directory = Path(cleanup.temporary_directory("outrider-elasticmq-"))
        self.log_path = directory / "server.log"
        config = directory / "server.conf"
        config.write_text(_CONFIG.format(port=self.port))
        self._command = [
            *("java", f"-Xmx{heap}", *(() if measured else _SHORT_LIVED)),
            *(f"-Dconfig.file={config}", "-cp", f"{fetch_libs()}/*", "org.elasticmq.server.Main"),
        ]
        self._local = threading.local()
        cleanup.at_exit(self.kill)
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.kill()

    @property
    def pid(self):
        return self._process.pid

    def start(self):
        if self.running():
            return
        self._process = start_server(self._command, self.log_path)
        cleanup.wait_until(self._answers, TIMEOUT_S, "ElasticMQ to start")

    def call(self, action, **parameters):
        """One request, for any thread. Each keeps its connection."""
        kept = vars(self._local).pop("connection", None)
        if kept is not None:
            with contextlib.suppress(ConnectionError):  # The server closes an idle one.
                return self._request(kept, action, parameters)
        fresh = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)
        return self._request(fresh, action, parameters)

    def create_queue(self, name=None, fifo=True, **attributes):
        """A FIFO queue's name gets its ending here."""
        name = name or f"queue-{os.getpid()}-{next(_numbers)}"
        if fifo:
            name = name.removesuffix(".fifo") + ".fifo"
            attributes["FifoQueue"] = "true"
        made = self.call("CreateQueue", QueueName=name, Attributes=attributes)
        return Queue(self, name, made["QueueUrl"])

    def queue_url(self, name):
        """Of a queue that need not exist."""
        return f"{self.endpoint}/000000000000/{name}"

    def _request(self, connection, action, parameters):
        headers = {
            "Content-Type": "application/x-amz-json-1.0",
            "X-Amz-Target": f"AmazonSQS.{action}",
        }
        connection.request("POST", "/", json.dumps(parameters).encode(), headers)
        answer = connection.getresponse()
        body = answer.read()
        self._local.connection = connection
        if answer.status != 200:
            raise SqsError(f"{action}: {answer.status} {body.decode(errors='replace')}")
        return json.loads(body or "{}")

    def _answers(self):
        if not self.running():
            raise RuntimeError(f"ElasticMQ ended\n{self.log_text()[-3000:]}")
        try:
            self.call("ListQueues")
        except (OSError, SqsError):
            return False
        return True


class SqsDestination:
    """For a rig without Kafka: a queue for each topic. `options` join the `sqs:` section."""

    env = CREDENTIALS

    def __init__(self, server, fifo=True, **options):
        self.server = server
        self._fifo = fifo
        self._options = options

    def queue(self, topic):
        name = topic + (".fifo" if self._fifo else "")
        return Queue(self.server, name, self.server.queue_url(name))

    def section(self, _topic):
        return {"sqs": sqs_section(self.queue("${topic}"), **self._options)}

    def declare(self, topic):
        self.server.create_queue(topic, self._fifo)

    def take(self, topic):
        return self.queue(topic).drain()

    def delete(self, topic):
        with contextlib.suppress(SqsError):
            self.queue(topic).delete()


@functools.cache
def process_elasticmq():
    """A server that lives as long as this process."""
    return ElasticMq()
