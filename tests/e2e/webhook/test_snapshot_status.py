"""The status of a snapshot that a slow receiver draws out."""

import json

from support.rigs.webhook_site import until
from support.servers.webhook_receiver import Answer


def test_a_snapshot_is_not_called_a_standstill(make_site, receiver):
    receiver.script = lambda _request: Answer(delay_s=0.2)
    site = make_site(sets=["source.snapshot=initial"])
    site.write(*["one key"] * 1000)
    site.start()

    def catch_up():
        (pipeline,) = json.loads(site.command("status", "--json"))["pipelines"]
        return pipeline["catch_up"]["state"] != "unknown" and pipeline["catch_up"]

    verdict = until(catch_up, "the server's position")
    assert verdict["text"].startswith("new events wait until the snapshot is sent")
    assert verdict["concern"] == "good"
    text = site.command("status")
    assert text.partition("\n")[0].endswith(": ready, sending its snapshot")
    assert "of 1000 rows sent" in text
