"""Headers that no option asks for give way if the request is too large with them."""

import json

from support.rigs.webhook_site import until

ROW = """INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, headers)
  VALUES ('order', 'k', 'made', %s, %s)"""


def test_an_event_goes_without_headers_that_the_relay_or_the_receiver_refuses(make_site, receiver):
    receiver.script = lambda request: 431 if "large" in request.events()[0].headers else 200
    site = make_site().start()
    for number, headers in enumerate([{"huge": "x" * 70_000}, {"large": "x"}, {"small": "x"}]):
        site.sql(ROW, str(number), json.dumps(headers))

    def accepted():
        return [
            each.events()[0] for each in receiver.requests if each.answer and each.answer.accepts
        ]

    until(lambda: len(accepted()) == 3, "three events")
    sent = [
        (int(each.value), set(each.headers) & {"huge", "large", "small"}) for each in accepted()
    ]
    assert sent == [(0, set()), (1, set()), (2, {"small"})]
