"""The log, the status, doctor and `repair` give one cause, start and next step for an incident."""

import json
import re

import pytest

from support.cleanup import wait_until
from support.rigs.advice import as_printed
from support.rigs.failovers import refused_start
from support.rigs.neighbours import outrider
from support.rigs.receipts import payloads, rows_sql, status_of
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import EXIT_FATAL

DECISION = 3
MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"]}}}
PURGE = "DELETE FROM outbox WHERE payload = 'purged'"
TIME = r"\d{4}-\d\d-\d\dT[\d:.]+Z"


def ask(relay, *words):
    return outrider(*words, "-c", relay.config_path, code=None).stdout


def commands_in(told):
    """The advised command lines, whether they stand in quotes or end a line."""
    return re.findall(r'"(outrider [^"\n]+)"', told) + re.findall(r": (outrider .+)", told)


def diagnosis(told):
    """Returns the causes, the starts and the commands, each as often as it is told."""
    flat = told.replace("\n" + " " * 12, " ")  # Doctor wraps its lines.
    return (
        re.findall(r'slot "\w+" (?:was|is)(?: [a-z]+)+', flat),
        re.findall(rf"(?:begins \w+|written from) ({TIME})", flat),
        commands_in(told),
    )


def type_in(line, code=0):
    return as_printed(f": {line}", "", code)


def problems_in(log):
    lines = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    errors = [each for each in lines if each["level"] == "error"]
    return "\n".join(each.get(field, "") for each in errors for field in ("error", "hint"))


def doctors_findings(relay, *flags):
    """Without the checks of the rig's own settings, which concern no incident."""
    checks = re.split(r"(?m)^(?=  (?:WARN|FAIL|n/a |pass) +\d+ )", ask(relay, "doctor", *flags))
    return "".join(each for each in checks if not re.match(r"  WARN +(20|39|65) ", each))


def with_delivered_rows(r):
    r.write("purged")
    r.write("before")
    r.wait_verified().relay.config["log"] = {"format": "json"}
    return r.configure({})


@pytest.mark.parametrize(
    ("overs", "purge", "limit"),
    [([], PURGE, "1GB"), ([MESSAGES], "", "1GB"), ([], PURGE, "-1")],
    ids=["replaced_and_purged", "replaced", "missing"],
)
def test_all_tell_of_a_lost_slot_alike(bare, victim_postgres, overs, purge, limit):
    victim_postgres.set("max_slot_wal_keep_size", limit)
    r = with_delivered_rows(bare(*overs)).lose(f"{rows_sql(5)}; {purge}")
    told = {"log": problems_in(refused_start(r.relay))}
    assert (r.slot_state() is None) == (limit == "-1")
    told["status"] = ask(r.relay, "status")
    told["doctor"] = doctors_findings(r.relay)
    told["repair"] = ask(r.relay, "repair")
    told["next start"] = problems_in(refused_start(r.relay))
    (cause,), (start,), (step,) = diagnosis(told["log"])
    assert {who: diagnosis(text) for who, text in told.items()} == dict.fromkeys(
        told, ([f'slot "{r.slot}" was lost'], [start], [step])
    ), told
    assert "republish" not in told["doctor"]
    assert len(told["status"].split()) <= 100, told["status"]

    decision = type_in(step, DECISION)
    assert r.read() == ["purged", "before", *payloads(5)]
    assert "repair" not in ask(r.relay, "status")

    r.start(timeout_s=PATIENCE_S)
    (accept,) = commands_in(decision)
    (gap,) = json.loads(r.relay.get("/status")[1])["pipelines"][0]["gaps"]
    told = {who: ask(r.relay, *who.split()) for who in ("status", "gaps list")}
    told["page"] = f"{gap['message']}\n{gap['hint']}"
    told["doctor"] = doctors_findings(r.relay)
    told["repair"] = outrider("repair", "-c", r.relay.config_path, code=DECISION).stdout
    assert {who: diagnosis(text) for who, text in told.items()} == dict.fromkeys(
        told, ([cause], [start], [accept])
    ), told
    assert [each["command"][:2] for each in gap["steps"]] == [["gaps", "accept"]]
    type_in(accept)
    r.wait_no_gap()


def test_advice_names_one_pipeline_of_two(bare):
    other, r = bare({"name": "other"}), with_delivered_rows(bare())
    other.stop()
    r.lose(f"{rows_sql(5)}; {PURGE}")
    r.relay.config.update(on_pipeline_failure="isolate", pipelines=[other.pipeline, r.pipeline])
    r.relay.write_config()
    logged = len(r.relay.log_text())
    r.relay.start(wait_ready=False).wait_for_log("the others go on", PATIENCE_S, after=logged)
    pipeline = ("--pipeline", r.pipeline["name"])

    def own_status():
        return json.loads(r.relay.get("/status")[1])["pipelines"][1]

    fault = own_status()["fault"]
    told = {
        "log": problems_in(r.relay.log_text()[logged:]),
        "status": ask(r.relay, "status"),
        "page": f"{fault['cause']}\n{fault['remedy']}",
        "doctor": doctors_findings(r.relay, *pipeline),
        "repair": ask(r.relay, "repair", *pipeline),
    }
    _causes, _starts, (step,) = expected = diagnosis(told["repair"])
    assert {who: diagnosis(text) for who, text in told.items()} == dict.fromkeys(told, expected)
    type_in(step, DECISION)
    assert r.read() == ["purged", "before", *payloads(5)]
    (accept,) = commands_in(ask(r.relay, "gaps", "list"))
    type_in(accept)
    assert own_status()["gaps"] == []


def test_a_decision_outlasts_the_running_relay(bare, browser):
    r = with_delivered_rows(bare(MESSAGES)).lose(rows_sql(2))
    r.configure({"delivery": {"on_slot_lost": "recreate"}}).start(timeout_s=PATIENCE_S)
    wait_until(r.gaps, PATIENCE_S, "a gap", 0.2)
    (step,) = commands_in(ask(r.relay, "status"))
    browser.open(f"http://127.0.0.1:{r.relay.http_port}/")
    browser.wait_text("#problems", "outrider repair", PATIENCE_S)
    (accept,) = commands_in(type_in(step, DECISION))
    assert commands_in(ask(r.relay, "status")) == [accept]
    card = browser.wait_text("#problems", lambda text: "outrider repair" not in text, 30)
    assert "gaps accept" in card
    r.stop()
    assert commands_in(ask(r.start(timeout_s=PATIENCE_S).relay, "status")) == [accept]


def test_a_running_relay_names_the_start_that_repair_finds(bare):
    r = with_delivered_rows(bare())
    r.lose_under_relay(f"{rows_sql(5)}; {PURGE}")
    assert r.relay.wait(PATIENCE_S) == EXIT_FATAL
    assert diagnosis(ask(r.relay, "status")) == diagnosis(ask(r.relay, "repair"))


@pytest.mark.parametrize("limit", ["-1", "1GB"], ids=["missing", "replaced"])
def test_a_lost_slot_does_not_hide_that_the_broker_is_down(
    bare, victim_postgres, victim_kafka, limit
):
    victim_postgres.set("max_slot_wal_keep_size", limit)
    r = bare()
    r.write("before")
    r.wait_confirmed(PATIENCE_S)
    victim_kafka.kill()
    try:
        r.relay.wait_for_log("no connection to Kafka", PATIENCE_S)
        r.lose_under_relay(rows_sql(2))
        r.relay.wait_for_log("in place of the lost one", PATIENCE_S)

        def blames_the_broker():
            fault = status_of(r.relay)["fault"]
            return fault["side"] == "kafka" and fault["cause"].startswith("Kafka is") and fault

        fault = wait_until(blames_the_broker, 5, "Kafka as the cause", 0.2)
        assert fault["remedy"].startswith("start Kafka")
        assert fault["events"] == "may_be_missing" and "was lost" in fault["safety"]
        assert "no connection to PostgreSQL" not in ask(r.relay, "status")
    finally:
        victim_kafka.start()
    assert r.read_all() == ["before", *payloads(2)]
    wait_until(lambda: status_of(r.relay)["fault"] is None, PATIENCE_S, "the fault to end", 0.2)


def test_the_exit_tells_of_every_lost_slot(bare):
    one, two = (with_delivered_rows(bare({"name": name})) for name in ("one", "two"))
    for r in (one, two):
        r.lose(f"{rows_sql(5)}; {PURGE}")
    one.relay.config.update(pipelines=[one.pipeline, two.pipeline])
    one.relay.write_config()
    log = problems_in(refused_start(one.relay))
    for told in (log, ask(one.relay, "status")):
        assert {f'slot "{r.slot}" was lost' for r in (one, two)} == set(diagnosis(told)[0]), told
