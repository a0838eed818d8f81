"""The benchmark's judgement, without a server: what it refuses, compares, goes on with and writes."""

import collections
import dataclasses
import os
import re
import shutil
import subprocess
import sys
import types

import pytest

from bench import __main__ as command
from bench import builds, compilers, contestants, cores, docs, goals, plans, report, shape_report
from bench.contestants import BrokenContestant
from bench.runner import COLD_RUNS_MAX, Runner, State
from bench.stage import judged
from support.downloads import released
from support.paths import CHECKOUT

pytestmark = pytest.mark.smoke

CLEAN = {"arrived": 3, "lost": 0, "duplicates": 0, "foreign": 0, "wrong_keys": 0, "inversions": 0}


def run(contestant, number=1, scenario="single", **figures):
    return {"scenario": scenario, "contestant": contestant, "round": number, "figures": figures}


def some_runs():
    return [run("outrider-pgoutput", number, rows_per_s=rate, peak_mb=30.0, cpu_s_per_million=3.0,
                walsender_s_per_million=7.0) for number, rate in enumerate((90_000, 10, 91_000), 1)
            ] + [run("paced-reader-pgoutput", rows_per_s=100_000),
                 run("debezium-tuned", rows_per_s=30_000, walsender_s_per_million=6.0)]


@pytest.mark.parametrize("fault", ["lost", "foreign", "wrong_keys", "inversions"])
def test_a_run_with_a_fault_has_no_figure(fault):
    with pytest.raises(BrokenContestant, match="1 " + fault.replace("_", " ")):
        judged({**CLEAN, fault: 1})
    assert judged({**CLEAN, "duplicates": 1})["duplicates"] == 1


def test_ratios_are_of_medians():
    table = report.rows(some_runs(), "single")
    assert table[0][:3] == ["", "of paced-reader", "× Debezium"]
    assert [row[:3] for row in table[1:]] == [
        ["paced-reader-pgoutput", "1.00", "3.33"], ["outrider-pgoutput", "0.90", "3.00"],
        ["debezium-tuned", "0.30", "1.00"]]


def test_beside_a_bulk_job_the_ratio_is_of_the_tail():
    runs = [run(name, scenario="bulk", p50_ms=p50, p99_ms=p99, job_s=3)
            for name, p50, p99 in ((goals.OURS, 0.5, 1_000), (goals.TUNED, 5_000, 8_000))]
    assert report.rows(runs, "bulk")[1][:2] == [goals.OURS, "8.00"]


def test_a_line_holds_or_not_or_was_not_measured():
    runs = [*some_runs(), run("released-pgoutput", rows_per_s=100_000),
            run("outrider-pgoutput", scenario="bulk", spilled_mb=0, peak_mb=65)]
    held = {what: (reached, holds) for what, _limit, reached, holds
            in goals.guard_lines(runs) + goals.target_lines(runs)}
    assert held["backlog, pgoutput: the last release's rate"] == ("0.90 ×", False)
    assert held["beside a bulk job: spilled"] == ("0.00 MB", True)
    assert held["peak memory on loopback"] == ("65.0 MB (bulk, outrider-pgoutput)", False)
    assert held["1,000 events/s, median: the last release's"] == ("not measured", None)


def exit_code(tmp_path, outcomes, obstacles):
    """Of a session in which both builds were alike and Debezium was slower, but for `outcomes`."""
    state = State(str(tmp_path / "quick.json"), {})
    state.data["obstacles"] = obstacles
    usual = {"p50_ms": 5, "cpu_s_per_million": 10, "peak_mb": 30}
    for name, figures in ((goals.OURS, usual), (goals.RELEASED, usual), (goals.TUNED, {"p50_ms": 10})):
        outcome = outcomes.get(name, {})
        if isinstance(outcome, str):
            state.add({"scenario": "foreign-1k", "contestant": name, "round": 1, "failure": outcome})
        elif name not in obstacles:
            state.add(run(name, scenario="foreign-1k", **{**figures, **outcome}))
    return command.show(state, [])


@pytest.mark.parametrize("outcomes, obstacles, code", [
    ({}, {}, command.HOLDS),
    ({goals.TUNED: {"p50_ms": 1}}, {}, command.HOLDS),
    ({goals.TUNED: "it ran out of memory"}, {}, command.HOLDS),
    ({}, {goals.TUNED: "its jars cannot be had"}, command.HOLDS),
    ({}, {goals.BUSY_NEWER: "its PostgreSQL cannot be had"}, command.HOLDS),
    ({goals.OURS: {"peak_mb": 200}, goals.RELEASED: {"peak_mb": 190}}, {}, command.HOLDS),
    ({goals.OURS: {"peak_mb": 40}}, {}, command.DOES_NOT_HOLD),
    ({goals.OURS: {"cpu_s_per_million": 12}}, {}, command.DOES_NOT_HOLD),
    ({goals.OURS: "the audit found 1 lost"}, {}, command.DOES_NOT_HOLD),
    ({goals.RELEASED: "it fell over"}, {}, command.NOT_MEASURED),
    ({}, {goals.RELEASED: "it is not built"}, command.NOT_MEASURED),
    ({}, {goals.MANY_PARTITIONS: "not root"}, command.NOT_MEASURED)])
def test_only_a_regression_or_a_lost_event_fails(tmp_path, outcomes, obstacles, code):
    assert exit_code(tmp_path, outcomes, obstacles) == code


def test_a_missed_target_is_reported_with_its_limit(tmp_path, capsys):
    exit_code(tmp_path, {goals.TUNED: {"p50_ms": 1}}, {})
    assert re.search(r"median: Debezium's +at most 0.7 × +5.00 × +NO", capsys.readouterr().out)


def test_each_guard_compares_with_the_last_release():
    for goal in (*goals.GUARDS, *goals.MEMORY_GUARDS):
        assert goal.below.contestant == goal.above.contestant.replace("outrider", "released")


@pytest.mark.parametrize("rate, cpu, holds", [(50, 2.0, True), (100, 3.0, False)])
def test_receipts_are_guarded_by_their_cpu_and_not_by_the_rate(rate, cpu, holds):
    runs = [run(goals.OURS, scenario="receipts", rows_per_s=rate, sessions_s_per_million=cpu),
            run(goals.RELEASED, scenario="receipts", rows_per_s=100, sessions_s_per_million=2.0)]
    assert [line[-1] for line in goals.guard_lines(runs) if line[-1] is not None] == [holds]


@pytest.mark.parametrize("name, code", [(goals.TUNED, command.HOLDS),
                                        (goals.OURS, command.DOES_NOT_HOLD)])
def test_a_failure_while_warming_up_counts_as_any_other(tmp_path, name, code):
    def fail(_stage, _contestant):
        raise BrokenContestant("the audit found 1 lost")

    state = State(str(tmp_path / "quick.json"), {})
    state.add(run(goals.OURS, rows_per_s=1))
    scenario = types.SimpleNamespace(name="warm-live", title="", run=fail)
    Runner(state, [], contestants.find(), None, None)._warm_one(None, scenario, name)
    assert command.show(state, []) == code


@pytest.mark.parametrize("cold_runs, counted", [(0, 0), (2, 2), (99, COLD_RUNS_MAX)])
def test_a_run_beside_a_compiling_jvm_is_repeated(tmp_path, monkeypatch, cold_runs, counted):
    shares, numbers = iter([0.5] * cold_runs + [0.01]), iter(range(100))
    monkeypatch.setattr(compilers.Watch, "share", lambda _watch: next(shares))
    scenario = types.SimpleNamespace(name="live-1k", run=lambda _stage, _one: {"n": next(numbers)})
    state = State(str(tmp_path / "quick.json"), {})
    Runner(state, [], contestants.find(), None, None)._one(None, scenario, goals.OURS, 1, 1)
    assert [one["figures"] for one in state.runs] == [{"n": counted}]


def test_each_build_names_the_librdkafka_that_its_script_gives_it(tmp_path, monkeypatch):
    relay = tmp_path / "outrider"
    relay.write_text('#!/bin/sh\necho outrider 1\necho "librdkafka ${LD_LIBRARY_PATH:-own}" >&2\n')
    relay.chmod(0o755)
    monkeypatch.delenv("LD_LIBRARY_PATH", raising=False)
    monkeypatch.setenv("RELEASED_BIN", str(relay))
    monkeypatch.setenv("BENCH_LIBRARIES", "/shipped")
    assert builds.facts(relay) == {"build": "outrider 1 with librdkafka /shipped",
                                   "release": "outrider 1 with librdkafka own"}
    found = contestants.find()
    unused = dict.fromkeys(re.findall(r"\$(BENCH_\w+)", (
        CHECKOUT / "tests/bench/contestants/outrider").read_text()), "")
    places = {"BENCH_DIRECTORY": str(tmp_path), "BENCH_OUTRIDER": relay, "BENCH_RELEASED": relay}
    for name, loaded in ((goals.OURS, "/shipped"), (goals.RELEASED, "own")):
        started = subprocess.run([found[name].script, "start"], capture_output=True, text=True,
                                 env={**unused, **os.environ, **places}, check=True)
        assert started.stderr == f"librdkafka {loaded}\n"


@pytest.mark.parametrize("ours, holds", [((100, 120, 130), True), ((125, 126, 130), False)])
def test_a_regression_has_to_show_in_every_round(ours, holds):
    runs = [run(name, number, scenario="live-1k", cpu_s_per_million=value)
            for name, values in (("outrider-pgoutput", ours), ("released-pgoutput", (95, 100, 110)))
            for number, value in enumerate(values, 1)]
    assert [line[-1] for line in goals.guard_lines(runs) if line[-1] is not None] == [holds]


@pytest.mark.parametrize("scenario, figure, ours", [
    ("live-1k", "cpu_s_per_million", (100, 125, 150)),  # Our best round beats the release's worst.
    ("paired-drain", "cpu_to_released", (80, 125, 150))])  # Of runs at the same time, the median.
def test_a_quarter_more_cpu_is_a_regression_on_a_machine_that_drifts(scenario, figure, ours):
    runs = [run(name, number, scenario=scenario, **{figure: value})
            for name, values in (("outrider-pgoutput", ours), ("released-pgoutput", (80, 100, 120)))
            for number, value in enumerate(values, 1)]
    assert [line[-1] for line in goals.guard_lines(runs) if line[-1] is not None] == [False]


def test_the_release_to_compare_with_is_the_latest():
    def releases(changelog):
        return re.findall(r"^## (\d\S+)", changelog, re.M)

    then = subprocess.check_output(["git", "show", f"{released.LATEST}:docs/CHANGELOG.md"],
                                   cwd=CHECKOUT, text=True)
    now = (CHECKOUT / "docs/CHANGELOG.md").read_text()
    # Without unreleased changes, the first heading is this build's own.
    assert releases(then)[0] in releases(now)[:1 if "## Unreleased" in now else 2]


@pytest.mark.parametrize("rates, holds", [
    ((90, 100, 90), True), ((90, 90, 90, 100, 90), True), ((90, 90, 90, 90, 90), False)])
def test_a_missed_limit_gets_two_more_rounds(tmp_path, rates, holds):
    left = list(rates)
    scenario = types.SimpleNamespace(
        name="polled", title="", shape=None, prepare=lambda _stage: None,
        run=lambda _stage, one: {"rows_per_s": left.pop(0) if one.name == goals.POLLER else 100})
    item = plans.Item(scenario, (goals.POLLER, goals.RELEASED_POLLER))
    state = State(str(tmp_path / "quick.json"), {})
    runner = Runner(state, [item], contestants.find(), None, None)
    runner._able = dict.fromkeys(item.contestants, True)
    runner._item(types.SimpleNamespace(take_shape=lambda _shape: None), item)
    assert len(state.runs) == 2 * len(rates)
    assert [line[-1] for line in goals.guard_lines(state.runs) if line[-1] is not None] == [holds]


def test_the_quick_plan_measures_every_target():
    planned = {(item.scenario.name, name) for item in plans.quick(1_000, 1)
               for name in item.contestants if len(item.rounds_of(name, item.rounds)) >= 3}
    for goal in (*goals.GUARDS, *goals.TARGETS):
        for figure in filter(None, (goal.above, goal.below)):
            assert (figure.scenario, figure.contestant) in planned, goal.text


def test_the_short_session_has_three_rounds_of_each_main_line():
    planned = {(item.scenario.name, name) for item in plans.targets(1_000, 1)
               for name in item.contestants if item.rounds == 3}
    assert {(figure.scenario, figure.contestant) for goal in goals.MAIN_LINES
            for figure in (goal.above, goal.below)} <= planned
    sudden = {item.scenario.name for item in plans.targets(1_000, 1)
              if getattr(item.scenario, "sudden", False)}
    assert {goal.above.scenario for goal in goals.TARGETS if goal.above.name == "onset_ms"} <= sudden


def test_the_quick_plan_leaves_out_only_the_runs_that_fill_the_manual():
    def runs(plan):
        return {(item.scenario, name, item.rounds) for item in plan(1_000, 1)
                for name in item.contestants}

    quick, figures = runs(plans.quick), runs(plans.figures)
    assert quick < figures and plans.SIZES["quick"] == plans.SIZES["figures"]
    assert {name for _scenario, name, _rounds in figures - quick} == {goals.TUNED, goals.NO_RELAY}
    assert {scenario.name for scenario, name, _rounds in quick if name == goals.TUNED} == {
        "bulk", "bulk-events", "sustained-5k-144p-2ms", "sustained-2500-144p-2ms", "sustained-1k",
        "foreign-1k", "busy", "busy-postgres-18"}


def test_a_run_that_enters_no_goal_has_one_round_in_the_quick_plan(tmp_path):
    (item,) = (item for item in plans.quick(1_000, 1) if item.scenario.name == "live-1k")
    scenario = types.SimpleNamespace(name="live-1k", title="", shape=None,
                                     prepare=lambda _stage: None, run=lambda _stage, _one: {})
    state = State(str(tmp_path / "quick.json"), {})
    runner = Runner(state, [item], contestants.find(), None, None)
    runner._able = dict.fromkeys(item.contestants, True)
    runner._item(types.SimpleNamespace(take_shape=lambda _shape: None),
                 dataclasses.replace(item, scenario=scenario))
    assert collections.Counter(one["contestant"] for one in state.runs) == {
        goals.OURS: 3, goals.RELEASED: 3, goals.OURS_ONCE: 3, goals.RELEASED_ONCE: 3,
        goals.OURS_JSON: 1}


@pytest.mark.parametrize("scenario, steps, warmed", [
    ("sustained-20k", ["warm-live"], {goals.OURS}),
    ("once-5k", ["warm-live"], {goals.OURS, goals.OURS_ONCE}),
    ("foreign-1k", ["warm-live", "warm-drain"], {goals.OURS, goals.TUNED})])
def test_a_part_warms_up_only_what_it_needs(scenario, steps, warmed):
    part = [item for item in plans.quick(1_000, 1) if item.scenario.name == scenario]
    warm_up = plans.warm_up(1_000, part)
    assert [item.scenario.name for item in warm_up] == steps
    assert {name for item in warm_up for name in item.contestants} == warmed


def test_the_total_has_every_backend_of_the_relay_once(monkeypatch):
    relay, walsender, prober, broker = range(-4, 0)
    spent = dict.fromkeys((relay, walsender, prober, broker), 0)
    backends = {walsender: True, prober: False}
    monkeypatch.setattr(contestants, "cpu_seconds", lambda pid: spent.get(pid, 0))
    sampler = contestants.Sampler(relay, lambda: backends, broker)
    sampler.end()
    spent.update({relay: 1, walsender: 2, prober: 4, broker: 8})
    sampler.sample()
    del backends[prober], spent[prober]  # What a backend has used outlives it.
    sampler.sample()
    assert sampler.used().per_million(1_000_000) == {
        "cpu_s_per_million": 1, "walsender_s_per_million": 2, "server_s_per_million": 6,
        "broker_s_per_million": 8, "total_s_per_million": 15}


@pytest.mark.skipif(cores.obstacle() is not None, reason="needs two cores")
def test_the_database_has_its_core_alone_and_gives_it_back():
    every = os.sched_getaffinity(0)
    waits = {"args": [sys.executable, "-c", "open(0).read()"], "stdin": subprocess.PIPE}
    with subprocess.Popen(**waits) as server, subprocess.Popen(**waits) as broker:
        with cores.database_apart(types.SimpleNamespace(pids=lambda: [server.pid]), [broker.pid]):
            own = os.sched_getaffinity(server.pid)
            assert len(own) == 1
            assert os.sched_getaffinity(broker.pid) == os.sched_getaffinity(0) == every - own
        assert all(os.sched_getaffinity(pid) == every for pid in (0, server.pid, broker.pid))


def test_what_was_done_is_not_done_again(tmp_path):
    state = State(str(tmp_path / "quick.json"), {"rows": 1})
    state.add(run("a", 1))
    state.add({"scenario": "single", "contestant": "b", "round": 1, "failure": "it fell over"})
    again = State.read(state.path)
    assert again.done("single", "a", 1) and not again.done("single", "a", 2)
    assert not again.done("single", "b", 1) and again.failures("single", "b") == 1
    assert report.failures(again.data) == ["b, single, round 1: it fell over"]


def session_of(plan, figure=12_345):
    """Has every run of that plan."""
    usual = dict.fromkeys([*report.FIGURES, "wal_bytes"], figure)
    runs = [run(name, number, scenario=item.scenario.name, **usual) for item in plan(1_000, 1)
            for name in item.contestants for number in range(1, item.rounds + 1)]
    facts = {"date": "today", "machine": "a small one", "build": f"outrider {figure} with a library",
             "release": "outrider 0.1", "versions": "PostgreSQL 1"}
    return {"runs": runs, "obstacles": {}, "facts": facts}


@pytest.fixture
def pages(tmp_path, monkeypatch):
    """Gives the text of a copy of the page or the README, which `docs` then writes."""
    (tmp_path / docs.PATH).parent.mkdir(parents=True)
    for path in (docs.PATH, docs.README):
        shutil.copy(CHECKOUT / path, tmp_path / path)
    monkeypatch.setattr(docs, "ROOT", str(tmp_path))
    return lambda path=docs.PATH: (tmp_path / path).read_text()


def test_the_manual_gets_no_limit():
    for name in docs.SECTIONS:
        assert not re.search("at least|at most", docs.section(name, session_of(plans.figures)))
    assert docs.listed(["0.9 × (of 3) (at least 0.7)"]) == "- 0.9 × (of 3)\n"


def test_no_run_is_in_two_tables_of_the_page():
    tables = (*docs.page_tables.TARGETS[:-1], *docs.page_tables.OTHERS)
    shown = [(one.scenario, one.contestant) for table in tables for one in table.needs()]
    assert len(shown) == len(set(shown))


def test_a_short_session_renews_its_own_tables_and_leaves_the_others(pages):
    assert docs.write(session_of(plans.figures))[1] == {}
    others = docs.section("kafka", session_of(plans.figures))
    _written, left = docs.write(session_of(plans.targets, 77))
    assert list(left) == [f"kafka in {docs.PATH}"] and others in pages()
    assert "outrider 77 with a library" in " ".join(pages().split())
    assert "| Outrider | 77 | 77 | 77 | 38 | 38 | 38 |" in pages()
    assert "**77 ms**" in pages(docs.README)


def test_a_table_with_too_few_rounds_is_written_only_on_demand_and_says_so(pages):
    data, before = session_of(plans.targets), pages()
    data["runs"].pop()
    written, left = docs.write(data)
    assert not written and pages() == before
    assert left[f"targets in {docs.PATH}"] == ["debezium-tuned in busy-postgres-18"]
    docs.write(data, anyway=True)
    assert "These runs have fewer rounds: debezium-tuned in busy-postgres-18." in pages()


def test_the_readme_marks_what_debezium_wins_and_says_how_it_was_tuned():
    data = session_of(plans.targets)
    for one in data["runs"]:
        if one["contestant"] == goals.TUNED:
            one["figures"].update(rows_per_s=20_000, total_s_per_million=21, p99_ms=20_000)
    table = docs.section("headline", data)
    assert "four other transactions for each | 12,000 | **20,000** |" in table
    assert "| 12,000 µs | **21 µs** |" in table
    assert "| **12,000 ms** | 20,000 ms |" in table
    assert "the 10 ms between its polls, and the 5 ms" in " ".join(table.split())


def test_the_cost_of_a_rate_names_the_network_of_each_load():
    figures = {"p50_ms": 1, "p99_ms": 5, "cpu_s_per_million": 20, "server_s_per_million": 10}
    runs = [run(goals.OURS, scenario=name, **figures)
            for name in (goals.QUIET, goals.MANY_PARTITIONS)]
    assert docs.page_tables.TARGETS[0].text(runs).splitlines()[2:] == [
        "| 1,000 a second, loopback | Outrider | 1 | 5 | 2 | 1 |",
        "| 5,000 a second, 144 partitions, 2 ms away | Outrider | 1 | 5 | 10 | 5 |"]


def test_a_shape_in_which_debezium_wins_is_shown_and_misses_only_its_own_targets():
    scenarios = [item.scenario for item in plans.full(1_000, 1)]
    runs = [run(name, scenario=one.name, p50_ms=p50, p99_ms=50, broker_s_per_million=100)
            for one in scenarios if one.name.startswith("live-1k-")
            for name, p50 in (("outrider-pgoutput", 30 if one.shape.name == "144p-20ms" else 5),
                              ("debezium-tuned", 20))]
    assert ["1,000", "144", "20 ms", "loopback", "30.0 / 50.0", "20.0 / 50.0", "10 / 10",
            "1"] in shape_report.latencies(runs, scenarios)
    slower = [{**one, "scenario": "sustained-5k-144p-2ms"} for one in runs
              if one["scenario"] == "live-1k-144p-20ms"]
    assert all(holds is None for *_, holds in goals.target_lines(runs))
    assert {what: holds for what, *_, holds in goals.target_lines(slower) if holds is not None} == {
        "5,000 events/s, 144 partitions, median: Debezium's": False,
        "5,000 events/s, 144 partitions, p99: Debezium's": True}


def test_no_figure_of_a_small_or_disturbed_session_is_published():
    fit = {"asked": {"profile": "quick", "rows": 9, "seconds": 1}, "facts": {"load_before": 0.1},
           "complete": True, "runs": []}
    sizes = {"quick": (9, 1)}
    assert docs.unfit(fit, sizes) is None
    assert "not ended" in docs.unfit({**fit, "complete": False}, sizes)
    assert "small" in docs.unfit(fit, {"quick": (10, 1)})
    assert "busy" in docs.unfit({**fit, "facts": {"load_before": 99}}, sizes)
    assert "uncommitted" in docs.unfit({**fit, "facts": {"build": "1.0+g1.dirty"}}, sizes)
    lost = {"contestant": goals.OURS, "failure": "the audit found 1 lost"}
    assert "failed" in docs.unfit({**fit, "runs": [lost]}, sizes)


def test_every_contestant_of_the_plans_has_a_script():
    found = contestants.find()
    for profile, sizes in plans.SIZES.items():
        for item in plans.PROFILES[profile](*sizes):
            assert set(item.contestants) <= set(found), item.scenario.name
    scripts = {one.script for one in found.values()}
    assert all(os.access(script, os.X_OK) for script in scripts)


def test_a_script_of_somebody_else_says_why_it_cannot_run(tmp_path):
    script = tmp_path / "mine"
    script.write_text("#!/bin/sh\n#: mine relay plugin=wal2json speed=9\n"
                      "echo \"no $BENCH_SPEED today\"; exit 1\n")
    script.chmod(0o755)
    mine = contestants.find([str(script)])["mine"]
    assert (mine.kind, mine.plugin) == ("relay", "wal2json")
    assert mine.obstacle(dict(os.environ)) == "no 9 today"


def test_a_sinks_figures_outlive_a_new_page(pages):
    others = ("webhook", "nats", "receipts", "recovery", "commands", "embedded")
    for name in others:
        docs.write_section(name, "1.5 × \\1\n")
    docs.write(session_of(plans.figures))
    for name in others:
        assert f"<!-- results: {name} -->\n1.5 × \\1\n<!-- end -->" in pages()
    assert "12,000" in pages() and "12,000" in pages(docs.README)
