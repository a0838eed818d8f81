"""The values that each release accepts for an option that is set alone.

`PYTHONPATH=tests python3 -m support.released_values REVISION` asks that release's `check-config`
and writes tests/compatibility/released-values-REVISION.txt. It tries every word and boolean, the
default, the empty value, the samples in released-options*.yaml and some Kafka properties. Of a
number it records the ends of each accepted range, which it finds by bisection.
"""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import yaml

from support.downloads import released
from support.rigs.relay import ROOT, environment

REVISIONS = tuple(released.VERSIONS)
_DATA = Path(ROOT, "tests", "compatibility")
_PIPELINE = "pipelines[]."
_SINKS = {
    "kafka": {"bootstrap_servers": "127.0.0.1:9092"},
    "nats": {"servers": "127.0.0.1"},
    "rabbitmq": {"hosts": "127.0.0.1"},
    "sqs": {"queue_url": "http://127.0.0.1:9324/000000000000/events", "aws_region": "eu-west-1"},
    "webhook": {"url": "https://127.0.0.1/events"},
}
#: Those for which Outrider has a default or a rule of its own.
_KAFKA_PROPERTIES = {
    "acks": ["all", "-1"],
    "batch.size": ["1", "10000000"],
    "client.id": ["shop"],
    "compression.codec": ["none", "gzip", "snappy", "lz4", "zstd"],
    "enable.idempotence": ["true"],
    "enable.sasl.oauthbearer.unsecure.jwt": ["false", "TRUE"],
    "linger.ms": ["0", "900000"],
    "max.in.flight.requests.per.connection": ["1", "5"],
    "message.max.bytes": ["1000", "1000000000"],
    "message.timeout.ms": ["0"],
    "metadata.max.age.ms": ["1000", "86400000"],
    "partitioner": ["murmur2", "consistent", "consistent_random", "fnv1a", "fnv1a_random"],
    "queue.buffering.max.kbytes": ["1", "2147483647"],
    "queue.buffering.max.messages": ["1", "10000000"],
    "reconnect.backoff.max.ms": ["100", "3600000"],
    "reconnect.backoff.ms": ["0", "3600000"],
    "request.timeout.ms": ["1", "900000"],
    "retries": ["2147483647"],
    "security.protocol": ["plaintext", "ssl"],
    "socket.timeout.ms": ["10", "300000"],
    "statistics.interval.ms": ["0", "86400000"],
}


class Setting(NamedTuple):
    path: str
    text: str  # The value, as JSON.

    def __str__(self):
        return f"{self.path} {self.text}"

    @property
    def name(self):
        """What a user looks for: the option, or the property that it sets."""
        value = json.loads(self.text)
        return next(iter(value)) if isinstance(value, dict) else self.path.removeprefix(_PIPELINE)


def read(path):
    lines = [line for line in path.read_text().splitlines() if not line.startswith("#")]
    return [Setting(*line.split(" ", 1)) for line in lines]


def recorded(revision):
    return read(_DATA / f"released-values-{revision}.txt")


def refused(program, settings):
    """{setting: why} of those that do not load. Pipelines share a file, which saves processes."""
    in_pipelines = [one for one in settings if one.path.startswith(_PIPELINE)]
    groups = [in_pipelines, *([one] for one in settings if one not in in_pipelines)]
    found = {}
    while groups:
        group = groups.pop()
        if not group or not (why := _refusal(program, group)):
            continue
        if len(group) == 1:
            found[str(group[0])] = why
        else:
            groups += [group[: len(group) // 2], group[len(group) // 2 :]]
    return found


def _refusal(program, settings):
    config = {"version": 1, "pipelines": []}
    for number, (path, text) in enumerate(settings):
        *sections, key = path.removeprefix(_PIPELINE).split(".")
        sink = sections[0] if sections and sections[0] in _SINKS else "kafka"
        sink = "sqs" if key == "checkpoint_dsn" else sink
        source = {"dsn": "host=127.0.0.1 dbname=shop", "slot": f"slot_{number}"}
        pipeline = {"name": f"p{number}", "source": source, sink: dict(_SINKS[sink])}
        config["pipelines"].append(pipeline)
        place = pipeline if path.startswith(_PIPELINE) else config
        for section in sections:
            place = place.setdefault(section, {})
        place[key] = json.loads(text)
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        json.dump(config, file)
        file.flush()
        words = [program, "check-config", "-c", file.name]
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, env=environment())
    return "" if done.returncode == 0 else done.stderr or f"exit code {done.returncode}"


def documented_options(program):
    """(path, type, default) of each option, as that binary documents it."""
    page = subprocess.check_output([program, "config-docs"], text=True, env=environment())
    for section, table in re.findall(r"^### (.*?)\n(.*?)(?=^#|\Z)", page, flags=re.M | re.S):
        prefix = section.strip("`") + "." if section.startswith("`") else ""
        for key, kind, default in re.findall(
            r"^\| `(\w+)` \| (.*?) \| (.*?) \|", table, flags=re.M
        ):
            yield prefix + key, kind, default
    advanced = page.partition("\n## Advanced options\n")[2]
    for key, kind, default in re.findall(r"^\| `(\S+)` \| (.*?) \| (.*?) \|", advanced, flags=re.M):
        yield "pipelines[]." + key, kind, default


def _samples(path):
    nodes = [yaml.safe_load(file.read_text()) for file in sorted(_DATA.glob("*.yaml"))]
    for key in path.replace("[]", "").split("."):
        nodes = [node[key] for node in nodes if key in node]
        if key == "pipelines":
            nodes = [pipeline for pipelines in nodes for pipeline in pipelines]
    return nodes


def _ends_of_ranges(low, high, accepts):
    steps = sorted({low, high, *(10**power for power in range(13) if low < 10**power < high)})
    verdicts = {step: accepts(step) for step in steps}
    ends = {low, high}
    for left, right in zip(steps, steps[1:], strict=False):
        if (verdict := verdicts[left]) != verdicts[right]:
            while right - left > 1:
                middle = (left + right) // 2
                left, right = (middle, right) if accepts(middle) == verdict else (left, middle)
            ends |= {left, right}
    return sorted(ends)


def _accepted_values(program, path, kind, default):
    def accepts(value):
        return not _refusal(program, [Setting(path, json.dumps(value))])

    values = [yaml.safe_load(default.strip("`"))] if default.startswith("`") else []
    if bounds := re.match(r"integer, (-?\d+) to (\d+)", kind):
        values += _ends_of_ranges(int(bounds[1]), int(bounds[2]), accepts)
    elif kind.startswith("one of "):
        values = kind.removeprefix("one of ").split(", ")
    elif kind == "boolean":
        values += [True, False]
    else:
        values += [{"list": [], "map": {}}.get(re.match(r"\w+", kind)[0], ""), *_samples(path)]
    if path.endswith("kafka.properties"):
        values += [{name: one} for name, some in _KAFKA_PROPERTIES.items() for one in some]
    return [text for text in dict.fromkeys(map(json.dumps, values)) if accepts(json.loads(text))]


def record(revision):
    program = released.binary(revision)
    lines = [
        f"# Values that release {revision} accepts, each set alone. No line may be removed or",
        "# changed. Written by tests/support/released_values.py.",
    ]
    for path, kind, default in documented_options(program):
        values = _accepted_values(program, path, kind, default)
        lines += [str(Setting(path, text)) for text in values]
    (_DATA / f"released-values-{revision}.txt").write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    record(sys.argv[1])
