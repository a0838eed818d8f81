"""What a relay says about a queued event, and a standby about an idle stream, is true."""

import json
import time

from support.rigs.webhook_site import until

AGE = "outbox_oldest_unconfirmed_age_seconds"


def test_an_event_behind_a_stuck_one_waits(make_site, receiver):
    receiver.script = lambda _request: 403
    site = make_site().start()
    site.write("a", "b", "b")
    until(lambda: site.status()["stuck_event"], "the event to be named")

    def traced(number):
        found = json.loads(site.relay.get("/trace?id=" + site.id_of(number))[1])
        (event,) = found["pipelines"][0]["events"]
        return event["state"], event.get("behind")

    assert traced(3) == ("waiting", site.id_of(2))
    assert traced(1) == ("in_flight", None)


def test_a_standby_sees_no_lag_while_the_stream_is_idle(make_site):
    site = make_site().start()
    standby = site.start_standby()
    site.write("a")
    site.assert_all_arrive_in_order()
    ages = []
    for _ in range(40):  # An idle relay confirms after 1, 2, 4, 8 and then 10 s or more.
        time.sleep(0.5)
        ages.append(standby.metric(AGE))
    assert max(ages) == 0, ages
