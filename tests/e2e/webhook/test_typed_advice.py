"""The commands that the status, a retry and a pause advise can be typed as they are printed."""

import re
import shlex

from support.rigs.webhook_site import until


def type_in(site, told, words):
    """Runs the advised command that has these words."""
    line = next(each for each in re.findall(r'"outrider ([^"\n]+)"', told) if words in each)
    assert line.count("-c ") == 1, line
    return site.run_alone(*shlex.split(line))


def test_the_advice_about_a_dead_letter(make_site, receiver):
    receiver.script = lambda _request: 403
    site = make_site().start()
    site.write("a")
    until(lambda: site.status()["stuck_event"], "the event to be named")
    type_in(site, site.command("status"), "skip")
    until(lambda: "retry --all" in site.command("status"), "the dead letter in the status")
    assert site.id_of(1) in type_in(site, site.command("status"), "dead-letters list")

    receiver.script = lambda _request: 422
    told = site.command("dead-letters", "retry", "--all", code=65)
    receiver.script = lambda _request: 200
    assert "republished 1 event" in type_in(site, told, "republish")
    type_in(site, told, "reload")


def test_the_advice_about_a_failing_receiver_and_a_pause(make_site, receiver):
    site = make_site().start()
    assert "is resumed" in type_in(site, site.command("pause"), "resume")
    receiver.script = lambda _request: 500
    site.write("a", "b", "c")
    told = until(lambda: re.search(".*--test-event.*", site.command("status")), "the advice")[0]
    receiver.script = lambda _request: 200
    assert "test event" in type_in(site, told, "doctor --test-event")
