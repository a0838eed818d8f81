"""A user who wants polling, knows nothing of the table, and does what `outrider init` says."""

import re
import shlex

_RUNS_MAX = 10
_FLAGS = re.compile(r": (--(?:set|table) .*)")
_STATEMENT = re.compile(r"run ((?:ALTER TABLE|CREATE INDEX) .*?)(?:, or |, and |; [a-z]|$)")


class InitFollower:
    """`starter` is a Starter, whose file `init` writes."""

    def __init__(self, starter):
        self._starter = starter
        self._flags = ["--set", "pipelines.0.source.mode=polling"]

    def follow(self, rows_wait):
        """Repeats `init` until it has no more advice, and returns its last warnings."""
        for _ in range(_RUNS_MAX):
            self._starter.file.unlink(missing_ok=True)
            done = self._starter.init(*self._flags, code=None)
            print(f"$ outrider init {shlex.join(self._flags)}\n{done.stderr}")
            hints = re.findall(r"^  (?:hint:|or use these flags) (.*)", done.stderr, re.M)
            if rows_wait:
                hints = [hint for hint in hints if "no row waits" not in hint]
            if not self._take_flags(hints) and not self._run_statement(hints):
                assert done.returncode == 0, "init has failed, and its hint cannot be followed"
                return done.stderr
        raise AssertionError("init keeps giving advice")

    def _take_flags(self, hints):
        offers = [found[1] for hint in hints if (found := _FLAGS.search(hint))]
        self._flags += shlex.split(" ".join(offers))
        return bool(offers)

    def _run_statement(self, hints):
        found = next(filter(None, map(_STATEMENT.search, hints)), None)
        if found:
            self._starter.sql(found[1])
        return bool(found)
