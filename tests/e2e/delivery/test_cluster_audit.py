"""The audit on three brokers: its plan, judge and protocol faults, and its short form."""

import hashlib

import pytest

from audit import __main__ as command
from audit import cluster_faults, cluster_report, plan, report
from audit.episode import Options
from audit.partitioning import Partitioning, partition_of
from audit.protocol_faults import ProtocolFaults
from audit.stage import ClusterStage
from audit.verdict import NEVER, judge
from audit.worker import run_episode
from support.audit import Expected
from support.clients.consumer import Record
from support.proxies import kafka_wire
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Request
from support.servers import newest_postgres

# The plan and the command -------------------------------------------------------------------------


def asked(text):
    return vars(command.parse(command.parser(), text.split()))


def test_the_long_form_has_every_possible_kind_in_every_mode():
    newest_postgres.skip_without("wal2json")
    kinds = {}
    for episode in command._plans(asked("--cluster-faults 200 --guarantee both")):
        mode = (episode.plugin, episode.guarantee)
        kinds.setdefault(mode, []).extend(step.kind for step in episode.steps)
    assert len(kinds) == 5
    for mode, names in kinds.items():
        possible = {name for name, kind in plan.CLUSTER_KINDS.items() if kind.not_with not in mode}
        assert set(names) == possible <= set(vars(cluster_faults))
        assert sum(plan.CLUSTER_KINDS[name].cluster for name in names) == 40


@pytest.mark.parametrize(
    ("text", "on_cluster"),
    [
        ("", True),
        ("--only new_topic --plugin both --rate 1000", True),
        ("--kills 60", False),
        ("--only relay_rolling", False),
        ("--relay-command other", False),
    ],
)
def test_the_options_choose_the_brokers_and_the_printed_command_repeats_the_run(text, on_cluster):
    assert {bool(one.cluster_seed) for one in command._plans(asked(text))} == {on_cluster}
    assert asked(command.command_of(asked(text)).removeprefix("./dev audit")) == asked(text)


@pytest.mark.parametrize(
    "text", ["--kills 5 --cluster-faults 5", "--plugin polling --guarantee exactly_once"]
)
def test_options_that_contradict_each_other_are_refused(text):
    with pytest.raises(SystemExit):
        asked(text)


# The judge, on a topic that grows from 1 to 2 partitions between rows 2 and 5 ---------------------

STAYS, MOVES = (next(key for key in "abcdefgh" if partition_of(key, 2) == to) for to in (0, 1))


@pytest.mark.parametrize(
    ("key", "partitions", "faults"),
    [
        (MOVES, ("123", "456"), {}),
        (MOVES, ("12", "4356"), {}),
        (MOVES, ("213", "456"), {"inversions": 1}),
        (MOVES, ("123", "465"), {"inversions": 1}),
        (MOVES, ("12", "456"), {"lost": 1}),
        (STAYS, ("124356", ""), {"inversions": 1}),
        (STAYS, ("12345", "6"), {"split_keys": 1}),
    ],
)
def test_only_rows_in_flight_while_their_key_moves_may_lose_their_order(key, partitions, faults):
    oracle, partitioning = {}, Partitioning(1)
    for number in range(1, 7):
        oracle[str(number)] = Expected(key, number, "T", hashlib.md5(b"").hexdigest(), 0)
    partitioning.grow("T", 1, {key: 2}).after = {key: 4}
    records = [
        Record("T", index, offset, 1, key.encode(), b"", f"id={number}".encode())
        for index in (1, 0)
        for offset, number in enumerate(partitions[index])
    ]
    counts = judge(oracle, records, None, "", partitioning=partitioning).as_dict()
    assert {name: counts[name] for name in NEVER if counts[name]} == faults


# The protocol faults ------------------------------------------------------------------------------


def request_of(api, broker=1, **body):
    return Request(kafka_wire.encode(api, 3, "Request", 1, body), broker)


def test_a_seed_names_the_protocol_faults():
    def draws(seed):
        return list(map(ProtocolFaults(seed), [request_of("EndTxn")] * 100))

    assert draws("a") == draws("a") != draws("b")


def test_a_broker_denies_only_a_new_topic_that_it_has_not_shown(monkeypatch):
    monkeypatch.setattr("time.monotonic", lambda: 0.0)
    faults, topics = ProtocolFaults("a"), [{"Name": "T"}]

    def may_deny(broker):
        refusals, _failures = faults.errors(request_of("Metadata", broker, Topics=topics))
        return Error.UNKNOWN_TOPIC_OR_PARTITION in refusals

    assert not may_deny(1)
    faults(request_of("CreateTopics", Topics=topics))
    faults(request_of("Metadata", 1, Topics=None))
    assert (may_deny(1), may_deny(2)) == (False, True)
    monkeypatch.setattr("time.monotonic", lambda: 60.0)
    assert not may_deny(2)


# Real servers -------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def stage():
    with ClusterStage() as servers:
        yield servers


def audited(stage, text):
    """The result of the one episode that these options make."""
    arguments = asked(text)
    (episode,) = command._plans(arguments)
    options = Options(rate=arguments["rate"], setup=arguments["setup"])
    result, _good = run_episode(stage, episode, options)
    assert "faults" in result, result.get("stuck") or result.get("error")
    print(report.terminal([result]))
    return result


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plugin", "guarantee", "kinds"),
    [
        ("pgoutput", plan.AT_LEAST_ONCE, "new_partitions,expiry_by_timestamp,relay_crash,ddl_swap"),
        ("wal2json", plan.EXACTLY_ONCE, "new_topic,leader_kill,ddl_column"),
        pytest.param(
            "polling",
            plan.AT_LEAST_ONCE,
            "reassignment,expiry_by_quiet,ddl_rewrite",
            marks=pytest.mark.full,
        ),
    ],
)
def test_the_short_form_holds(stage, plugin, guarantee, kinds):
    result = audited(
        stage, f"--cluster-faults 2 --plugin {plugin} --guarantee {guarantee} --only {kinds}"
    )
    assert report.groups([result])[0].failures() == []
    assert {fault["kind"] for fault in result["faults"]} == set(kinds.split(","))
    assert cluster_report.protocol_faults(result) > 0
