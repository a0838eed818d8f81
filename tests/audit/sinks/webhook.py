"""An HTTP endpoint that fails in every way, and has each request verified by Standard Webhooks.

An event counts as arrived only if the endpoint accepted it. Every other one must be a dead letter,
and only events that the endpoint singled out may be one.
"""

import collections
import dataclasses
import email.utils
import itertools
import math
import random
import time

from audit.plan import POLLING
from audit.sinks import verdict
from support.downloads import standard_webhooks
from support.rigs.shipped_sql import run_file
from support.servers.webhook_receiver import SECRET, Answer, WebhookReceiver

_LATENCY_S = 0.01
_TIMEOUT_MS = 2000
REQUESTS_MAX = 32
_ROWS_A_FAULT = 500
_HELD_S = 1.0  # Less than the timeout, and than a pause.
_PAUSE_S = 2
_PATH = "/events"
_ANSWER = b"what the endpoint said"
_OK = Answer(200, delay_s=_LATENCY_S)
_BROKEN = (
    Answer(fault="close"),
    Answer(fault="cut_head"),
    Answer(200, _ANSWER, fault="cut_body"),
    Answer(503, _ANSWER, fault="cut_body"),
    Answer(200, fault="endless"),
    Answer(503, fault="endless"),
)
_NEVER = {
    "unverified": "requests that standardwebhooks rejects",
    "early": "requests within a Retry-After",
    "stray": "dead letters of sound events",
    "unexplained": "dead letters without status and answer",
    "renamed": "resent events with another webhook-id",
    "astray": "requests to another path",
    "logged": "answers in the relay's log",
}


def _statuses(*codes, headers=()):
    return [Answer(code, _ANSWER, headers=headers, delay_s=_LATENCY_S) for code in codes]


class Pause:
    """Asks for a pause at a moment when no request can be on its way.

    It holds answers in rounds of a second, until one has all of the relay's requests open. The last
    of them gets the Retry-After, and the others then succeed, which invites the relay to go on. Any
    request before `until` has therefore started too early, and no allowance is made.
    """

    def __init__(self, status, as_date):
        self._status = status
        self._as_date = as_date
        self._round_end = 0
        self._held = 0
        self.until = None
        self.early = []

    def answer(self, request):
        if self.until is None:
            return self._hold(request)
        if request.arrived >= self.until:
            return None
        self.early.append(self.until - request.arrived)
        return Answer(self._status, retry_after=math.ceil(self.early[-1]))

    def _hold(self, request):
        if request.arrived >= self._round_end:
            self._round_end, self._held = request.arrived + _HELD_S, 0
        self._held += 1
        now = time.monotonic()
        left_s = self._round_end - now
        # The relay must get the Retry-After well before an answer that frees another request.
        if self._held < REQUESTS_MAX or left_s < _HELD_S / 2:
            return Answer(200, delay_s=max(left_s, _LATENCY_S))
        self.until = now + _PAUSE_S
        date = email.utils.formatdate(math.ceil(time.time()) + _PAUSE_S, usegmt=True)
        return Answer(self._status, retry_after=date if self._as_date else _PAUSE_S)


class Broker:
    deduplicates = False
    env = {}
    rate = 100

    def __init__(self):
        self._library = standard_webhooks.library()
        self._verifier = self._library.Webhook(SECRET)
        self.version = f"standardwebhooks {standard_webhooks.VERSION}"
        self._counts = collections.Counter()
        self._pauses = itertools.cycle([(429, False), (429, True), (503, False)])
        self._receiver = WebhookReceiver(self._answer)

    def close(self):
        self._receiver.close()

    def begin(self, episode):
        """Forget the last episode; returns the sink of this one's pipeline."""
        self._episode = episode
        self._polls = episode.plan.plugin == POLLING
        self._receiver.requests.clear()
        self._fault = None
        self._bad = collections.defaultdict(list)  # {name in _NEVER: its cases}
        self._victims = {}  # {event id: the answer that it always gets}
        self._blamed = {}  # The same, with those that have been forgiven.
        self._met_500 = collections.defaultdict(set)  # {event id: the faults in which it did}
        self._judged_pauses = 0
        run_file(episode.stage.cluster, episode.name, "dead_letters.sql")
        own = {"requests_max": REQUESTS_MAX, "timeout_ms": _TIMEOUT_MS, "patience_ms": 2000}
        letters = {"burst": 1_000_000, "on_poison": "dead_letter"}
        if self._polls:
            letters |= {"max_attempts": 1000, "retry_first_ms": 100, "retry_max_ms": 500}
        url = self._receiver.url + _PATH
        return {"webhook": {"url": url, "secret": SECRET, **own}, "dead_letters": letters}

    def prepare(self, _step):
        self._episode.load.large(_ROWS_A_FAULT)

    def in_flight(self):
        return sum(each.answered is None for each in self._receiver.requests[-REQUESTS_MAX:])

    def accepted(self):
        return self._counts["accepted"]

    def sent(self):
        return self._counts["requests"]

    def judge(self, oracle):
        letters = self._dead_letters()
        self._judge_letters(letters)
        self._judge_ids(letters)
        self._bad["logged"] = ["one"] * self._episode.log_text().count(_ANSWER.decode())
        # A polled row stays in its table until it is accepted.
        gone = set() if self._polls else letters.keys() & oracle.keys()
        messages = [
            (event.id, event.key, event.value)
            for event in self._receiver.accepted()
            if event.id not in gone
        ]
        counts = verdict.judge({id_: oracle[id_] for id_ in oracle.keys() - gone}, messages)
        figures = {
            "refused events": len(self._blamed),
            "pauses by Retry-After": self._judged_pauses,
            **{title: len(self._bad[name]) for name, title in _NEVER.items()},
        }
        failures = [
            f"{_NEVER[name]}: {len(cases):,}, first {cases[0]}"
            for name, cases in self._bad.items()
            if cases
        ]
        return {**counts, "committed": len(oracle), "figures": figures, "failures": failures}

    # Faults -----------------------------------------------------------------------------------

    def redirects(self, step):
        elsewhere = (("Location", self._receiver.url + "/elsewhere"),)
        return self._last(step, _statuses(301, 302, 307, 308, headers=elsewhere))

    def gone(self, step):
        return self._last(step, _statuses(410))

    def forbidden(self, step):
        return self._last(step, _statuses(401, 403, 404, 405))

    def outage(self, step):
        return self._last(step, _statuses(408, 429, 502, 503, 504))

    def server_errors(self, step):
        return self._last(step, _statuses(500))

    def broken_answers(self, step):
        return self._last(step, _BROKEN)

    def some_fail(self, step):
        return self._last(step, [*_statuses(500, 503), Answer(fault="close")], share=0.3)

    def hangs(self, step):
        longer = dataclasses.replace(step, hold_s=step.hold_s + _TIMEOUT_MS / 1000)
        return self._last(longer, [Answer(fault="hang")])

    def down(self, step):
        connections = len(self._receiver.open)
        self._receiver.stop()
        try:
            self._episode.hold(step)
        finally:
            self._receiver.start()
        return connections

    def refusals(self, step):
        return self._single_out(step, _statuses(400, 413, 415, 422))

    def one_crashes(self, step):
        return self._single_out(step, _statuses(500))

    def retry_after(self, step):
        """A pause is not stored, so a kill ends it. The next process is then asked for its own."""
        before = self._judged_pauses
        if step.relay_too:
            pause = self._ask_for_pause()
            time.sleep(step.hold_s)
            self._end_pause(pause)
            self._episode.hold(step)
        pause = self._ask_for_pause()
        time.sleep(max(0, (pause.until or 0) - time.monotonic()))
        self._end_pause(pause)
        return self._judged_pauses - before

    # Inside -----------------------------------------------------------------------------------

    def _answer(self, request):
        """Runs on the receiver's thread."""
        (event,) = request.events()
        try:
            self._verifier.verify(request.body, request.headers)
        except self._library.WebhookVerificationError as error:
            self._bad["unverified"].append(f"{event.id}: {error}")
        if request.path != _PATH:
            self._bad["astray"].append(request.path)
        fault = self._fault
        answer = (fault and fault(request)) or self._victims.get(event.id) or _OK
        if answer.status == 500:
            self._met_500[event.id].add(len(self._episode.faults))
        self._counts.update(requests=1, accepted=int(answer.accepts))
        return answer

    def _last(self, step, answers, share=1):
        """The fault lasts until each answer was given, and then for the step's time."""
        dice, given = random.Random(step.seed), []

        def fail(request):
            if dice.random() >= share or request.events()[0].id in self._victims:
                return None
            given.append(answers[(step.seed + len(given)) % len(answers)])
            return given[-1]

        self._fault = fail
        self._episode.effect(lambda: len(given) >= len(answers))
        self._episode.hold(step)
        self._fault = None
        return len(given)

    def _single_out(self, step, answers):
        """One new event for each answer gets that answer, until the relay has given it up."""
        waiting, chosen = list(answers), set()
        seen = {each.events()[0].id for each in self._receiver.requests}

        def choose(request):
            (event,) = request.events()
            if waiting and event.id not in seen and event.id not in self._blamed:
                self._victims[event.id] = self._blamed[event.id] = waiting.pop()
                chosen.add(event.id)

        self._fault = choose
        self._episode.wait(lambda: len(chosen) == len(answers), "new events")
        self._fault = None
        self._episode.hold(step)
        self._episode.wait(lambda: chosen <= self._dead_letters().keys(), "dead letters", 0.1)
        if self._polls:
            self._victims.clear()  # Or the rows would hold back their keys for ever.
        return len(chosen)

    def _ask_for_pause(self):
        pause = Pause(*next(self._pauses))
        # Polling may hold a batch of too few keys to open all requests, so that one goes first.
        self._episode.catch_up()
        self._episode.load.large(_ROWS_A_FAULT)
        self._fault = pause.answer
        self._episode.effect(lambda: pause.until)
        return pause

    def _end_pause(self, pause):
        self._fault = None
        self._judged_pauses += pause.until is not None
        self._bad["early"] += [f"{seconds:.3f} s before its end" for seconds in pause.early]

    def _dead_letters(self):
        """{event id: what its dead letter says}."""
        if self._polls:
            query = "SELECT id::text, last_error FROM outbox WHERE attempts > 0"
        else:
            query = (
                "SELECT convert_from(event_id, 'UTF8'), convert_from(message, 'UTF8')"
                " FROM outrider.dead_letters"
            )
        return dict(self._episode.load.sql(query))

    def _judge_letters(self, letters):
        for event_id, text in letters.items():
            answer = self._blamed.get(event_id)
            if answer is None:
                # An event that met several faults has kept failing while others succeeded.
                if len(self._met_500[event_id]) < 2:
                    self._bad["stray"].append(f"{event_id}: {text}")
            # A polled row's error may be cleared when it is accepted.
            elif text and not (str(answer.status) in text and _ANSWER.decode() in text):
                self._bad["unexplained"].append(f"{event_id}: {text}")

    def _judge_ids(self, letters):
        """Only the retry of a refused polled row may get a new id."""
        first = {}
        for request in self._receiver.requests:
            (event,) = request.events()
            if first.setdefault(event.id, event.webhook_id) == event.webhook_id:
                continue
            if not (self._polls and event.id in letters):
                self._bad["renamed"].append(event.id)
