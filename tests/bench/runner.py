"""Carries a profile out: round after round, contestant after contestant, each alone.

What is done stands in the state file at once, so a run that was ended goes on where it was. A
contestant that cannot run, breaks or loses something says why and costs the others nothing.
"""

import collections
import contextlib
import json
import os
import threading
import time

from bench import compilers, goals
from bench.stage import Stage

QUIET_LOAD = 0.7
PROGRESS_INTERVAL_S = 20
# A guard that is missed gets so many more rounds, once. Among thirty guards, three pairs of runs
# would often miss one by chance.
CONFIRMING_ROUNDS = 2
# A new kind of load makes the JVMs compile again, which on a slow machine goes on for minutes and
# costs whoever comes first. So many runs of a scenario are repeated for that.
COLD_RUNS_MAX = 8
TIRED_AFTER = 2  # Failures of a contestant in a scenario; then it is left out there.


def say(text):
    print(f"   {text}", flush=True)


@contextlib.contextmanager
def progress(what):
    """A line now and then while something takes long."""
    done = threading.Event()

    def tell():
        seconds = 0
        while not done.wait(PROGRESS_INTERVAL_S):
            seconds += PROGRESS_INTERVAL_S
            say(f"… {what}, {seconds} s")

    threading.Thread(target=tell, daemon=True).start()
    try:
        yield
    finally:
        done.set()


def busy_cores(seconds=2):
    """How many cores work now. The load average would still count the build that has just ended."""
    def ticks():
        with open("/proc/stat", encoding="ascii") as file:
            spent = [int(word) for word in file.readline().split()[1:9]]
        return sum(spent), spent[3] + spent[4]  # Idle, and waiting for a disk.

    total, idle = ticks()
    time.sleep(seconds)
    total_after, idle_after = ticks()
    return os.cpu_count() * (1 - (idle_after - idle) / (total_after - total))


class State:
    """The JSON of one profile: what was asked, facts of the machine, and every run."""

    def __init__(self, path, asked):
        self.path = path
        self.data = {"asked": asked, "facts": {}, "obstacles": {}, "runs": [], "complete": False}

    @classmethod
    def read(cls, path):
        """The state in the file, or None."""
        try:
            with open(path, encoding="utf-8") as file:
                data = json.load(file)
        except (OSError, ValueError):
            return None
        state = cls(path, data["asked"])
        state.data = data
        return state

    @property
    def runs(self):
        return self.data["runs"]

    def add(self, run):
        self.runs.append(run)
        self.save()

    def save(self):
        os.makedirs(os.path.dirname(self.path), exist_ok=True)
        with open(self.path + ".new", "w", encoding="utf-8") as out:
            json.dump(self.data, out, indent=1)
        os.replace(self.path + ".new", self.path)

    def done(self, scenario, contestant, number):
        return any((run["scenario"], run["contestant"], run["round"])
                   == (scenario, contestant, number) and "figures" in run for run in self.runs)

    def failures(self, scenario, contestant):
        return sum((run["scenario"], run["contestant"]) == (scenario, contestant)
                   and "failure" in run for run in self.runs)


class Runner:
    """`items` as in plans.py, `contestants` as contestants.find gives them."""

    def __init__(self, state, items, contestants, programs, outrider, measured=True):
        self._state = state
        self._items = items
        self._contestants = contestants
        self._programs = programs
        self._outrider = outrider
        self._measured = measured
        self._able = {}
        self._cold_runs = collections.Counter()

    def run(self, warm_up=()):
        """`warm_up` as plans.warm_up gives it."""
        began = time.monotonic()
        load = busy_cores()
        if load > QUIET_LOAD * os.cpu_count():
            say(f"the machine is busy (load {load:.1f}): these figures will not be worth much")
        self._state.data["facts"]["load_before"] = round(load, 1)
        distant = any(item.scenario.shape.production for item in self._items)
        with Stage(self._programs, self._outrider, say, self._measured, distant) as stage:
            say(f"servers ready after {time.monotonic() - began:.0f} s")
            with stage.outside():
                self._check(stage, [*self._items, *warm_up])
            for item in warm_up:
                self._warm(stage, item)
            say(f"warm after {time.monotonic() - began:.0f} s")
            for item in self._items:
                self._item(stage, item)
            self._state.data["complete"] = True
            facts = self._state.data["facts"]  # Of a session that went on: all its parts.
            facts["minutes"] = round(facts.get("minutes", 0) + (time.monotonic() - began) / 60, 1)
            self._state.save()

    def _warm(self, stage, item):
        scenario = item.scenario
        if not any(map(self._able.get, item.contestants)):
            return
        with progress(scenario.title):
            if (stage.take_shape(scenario.shape) or scenario.prepare(stage)) is None:
                for name in filter(self._able.get, item.contestants * item.rounds):
                    self._warm_one(stage, scenario, name)

    def _warm_one(self, stage, scenario, name):
        """Its figures are thrown away, but a lost event counts here too."""
        try:
            scenario.run(stage, self._contestants[name])
        except Exception as error:  # Whatever is wrong with one costs the others nothing.
            say(f"{name} failed while {scenario.title}: {error}")
            self._state.add({"scenario": scenario.name, "contestant": name, "round": 0,
                             "failure": str(error)})

    def _check(self, stage, items):
        for name in dict.fromkeys(name for item in items for name in item.contestants):
            contestant = self._contestants[name]
            with progress(f"{name} gets ready"):
                obstacle = contestant.obstacle(stage.environment(contestant.plugin))
            self._able[name] = obstacle is None
            self._state.data["obstacles"].pop(name, None)
            if obstacle:
                say(f"{name} cannot run: {obstacle}")
                self._state.data["obstacles"][name] = obstacle
        self._state.save()

    def _item(self, stage, item):
        scenario = item.scenario
        names = [name for name in item.contestants if self._able[name]]
        if all(self._state.done(scenario.name, name, number)
               for name in names for number in item.rounds_of(name, item.rounds)):
            return
        print(f"\n== {scenario.title}", flush=True)
        with progress("writing rows"):
            obstacle = stage.take_shape(scenario.shape) or scenario.prepare(stage)
        if obstacle:
            say(f"left out: {obstacle}")
            self._state.data["obstacles"][scenario.name] = obstacle
            return
        self._rounds(stage, item, names, item.rounds)
        if goals.regresses(self._state.runs, scenario.name):
            say("a guard is missed, so more rounds follow")
            self._rounds(stage, item, names, item.rounds + CONFIRMING_ROUNDS)

    def _rounds(self, stage, item, names, rounds):
        scenario = item.scenario
        for number in range(1, rounds + 1):
            # Nobody is always the first, who may still pay for what came before.
            first = (number - 1) % len(names)
            for name in names[first:] + names[:first]:
                if number in item.rounds_of(name, rounds) and self._wanted(scenario, name, number):
                    self._one(stage, scenario, name, number, rounds)

    def _wanted(self, scenario, name, number):
        return (not self._state.done(scenario.name, name, number)
                and self._state.failures(scenario.name, name) < TIRED_AFTER)

    def _one(self, stage, scenario, name, number, rounds):
        run = {"scenario": scenario.name, "contestant": name, "round": number}
        began = time.monotonic()
        try:
            with progress(name):
                run["figures"], run["compiling"] = self._when_warm(stage, scenario, name)
            told = ", ".join(f"{figure} {value:,.1f}" if isinstance(value, float)
                             else f"{figure} {value}" for figure, value in run["figures"].items())
        except Exception as error:  # Whatever is wrong with one costs the others nothing.
            run["failure"] = str(error)
            told = f"NO FIGURE: {error}"
        say(f"{number}/{rounds} {name} ({time.monotonic() - began:.0f} s): {told}")
        self._state.add(run)

    def _when_warm(self, stage, scenario, name):
        """A run's figures, and the share of a core that the JVMs' compilers took meanwhile."""
        while True:
            watch = compilers.Watch()
            figures = scenario.run(stage, self._contestants[name])
            share = watch.share()
            if share < compilers.WARM_BELOW or not self._measured:
                return figures, share
            cold = f"the JVMs spent {share:.0%} of a core on compiling"
            if self._cold_runs[scenario.name] == COLD_RUNS_MAX:
                say(f"{name}: {cold}, but this run counts")
                return figures, share
            self._cold_runs[scenario.name] += 1
            say(f"{name} runs again: {cold}")
