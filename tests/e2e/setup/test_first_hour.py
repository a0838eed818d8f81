"""What a new user is likely to write or to try works, or gets its true cause."""

import json

import pytest

from support.rigs.control import socket_in
from support.rigs.neighbours import outrider
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_USAGE


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("version:\u00a01\n# The shop\npipelines: []\n", ":1:9"),
        ("version:\u00a01\npipelines: []\n", ":1:9"),
        ("version: 1\npipelines:\n  - name:\u00a0shop\n    source: {}\n", ":3:10"),
    ],
)
def test_a_no_break_space_is_named_at_its_place(tmp_path, text, place):
    path = tmp_path / "outrider.yaml"
    path.write_text(text, encoding="utf-8")
    told = outrider("check-config", "-c", path, code=EXIT_CONFIGURATION).stderr
    assert "no-break space" in told and f"outrider.yaml{place}" in told, told


def test_flags_may_stand_before_their_command(rig):
    r = rig(over={"name": "discard"})
    socket_in(r.relay)
    flags = ("-c", r.start().relay.config_path, "--pipeline", "discard", "--json")
    usual = outrider("dead-letters", "list", *flags).stdout
    assert outrider("dead-letters", *flags, "list").stdout == usual
    assert outrider(*flags, "dead-letters", "list").stdout == usual
    assert outrider("gaps", *flags, "list").stdout == outrider("gaps", "list", *flags).stdout
    refused = outrider("dead-letters", *flags, "--ahead", "list", code=EXIT_USAGE)
    assert "list has no flag --ahead" in refused.stderr


def test_a_null_column_leaves_a_cloudevent_its_defaults(rig):
    headers = ["media:header:content-type", "origin:header:ce_source"]
    r = rig(over={"outbox": {"cloudevents": {"source": "/shop"}, "headers": headers}})
    r.sql("ALTER TABLE outbox ADD media text, ADD origin text")
    r.start().insert("1")
    r.sql("INSERT INTO outbox (payload, media, origin) VALUES ('2', 'text/xml', '/own')")
    sent = [
        sorted(value for name, value in each.headers if name in ("content-type", "ce_source"))
        for each in r.records(2)
    ]
    assert sent == [[b"/shop", b"application/json"], [b"/own", b"text/xml"]]


def test_doctor_takes_the_position_topic_for_no_topic_of_events(rig, topic):
    r = rig(over={"delivery": {"position_topic": f"{topic}.positions"}})
    r.pipeline["route"] = {"replacement": topic + ".${routedByValue}"}
    r.relay.write_config()
    r.start().insert("1")
    r.wait_confirmed(60)
    report = outrider("doctor", "--json", "-c", r.relay.config_path).stdout
    found = [each["found"] for each in json.loads(report)["checks"]]
    assert not [each for each in found if "cannot read the settings" in each]
