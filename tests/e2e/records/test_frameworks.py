"""The recipes of docs/guides/frameworks.md, run as they stand on the page."""

import pathlib
import re

import yaml

from support.rigs import relay as relays
from support.rigs.rig import merged

FRAMEWORKS = ["Quarkus", "Eventuate Tram", "MassTransit", "CAP", "Spring Modulith", "Watermill"]


def recipes():
    """{framework: {language: block}}"""
    page = pathlib.Path(relays.ROOT, "docs/guides/frameworks.md").read_text(encoding="utf-8")
    return {
        section.partition("\n")[0]: dict(re.findall(r"^```(\w+)\n(.*?)^```", section, re.M | re.S))
        for section in page.split("\n## ")[1:]
        if "```" in section
    }


def as_on_the_page(record):
    lines = [f"topic   {record.topic}", f"key     {(record.key or b'(none)').decode()}"]
    lines += [f"header  {name}={value.decode()}" for name, value in record.headers]
    return "\n".join([*lines, f"value   {record.value.decode()}", ""])


def test_each_recipe_gives_its_record(kafka, postgres, database, consumer, relay_factory, unique):
    found = recipes()
    assert list(found) == FRAMEWORKS
    pipelines, events, topics = [], [], []
    for number, blocks in enumerate(found.values()):
        table, event = blocks["sql"].split("-- An event:")
        postgres.psql(table, database)
        events.append(event)
        topics.append(blocks["text"].split()[1])
        base = relays.pipeline(
            postgres.dsn(database),
            kafka.bootstrap_servers,
            name=f"recipe{number}",
            slot=f"recipe_{unique}_{number}",
        )
        base["dead_letters"] = {"on_poison": "stop"}
        pipelines.append(merged(base, yaml.safe_load(blocks["yaml"])))
    kafka.create_topics(*topics, partitions=1)
    relay = relay_factory(*pipelines).start()
    postgres.psql("BEGIN;" + "".join(events) + "COMMIT;", database)
    for topic in topics:
        consumer.wait_for(topic, 1, 30)
    assert relay.stop() == relays.EXIT_OK
    for topic, blocks in zip(topics, found.values(), strict=True):
        assert [as_on_the_page(record) for record in consumer.read(topic)] == [blocks["text"]]
