"""Takes docs/images/status-page.png: a real relay's page during a small incident.

Run: PYTHONPATH=tests python3 -m support.rigs.page_picture
"""

import base64
import contextlib
import pathlib
import struct
import zlib

from support.clients.browser import Browser
from support.rigs.incident import ADMIN, Shop
from support.rigs.matrix_site import PATIENCE_S, KafkaDestination
from support.rigs.status_page import enter, resize
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

PICTURE = pathlib.Path(__file__).resolve().parents[3] / "docs/images/status-page.png"
BYTES_MAX = 150_000
WIDTH = 1100
#: (order, event type, bytes of the invoice)
EVENTS = (
    (12, "OrderPaid", 90_000),
    (17, "OrderPlaced", 0),
    (17, "OrderPaid", 70_000),
    (17, "OrderShipped", 0),
)


def recompressed(png):
    """The same pixels in fewer bytes than Chromium, which compresses for speed, takes."""
    at, chunks = 8, {}
    while at < len(png):
        size, kind = struct.unpack_from(">I4s", png, at)
        chunks[kind] = chunks.get(kind, b"") + png[at + 8 : at + 8 + size]
        at += 12 + size
    chunks[b"IDAT"] = zlib.compress(zlib.decompress(chunks[b"IDAT"]), 9)
    return png[:8] + b"".join(
        struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
        for kind, data in chunks.items()
    )


def main():
    with (
        PostgresCluster() as cluster,
        shared_broker() as kafka,
        contextlib.closing(Shop(cluster, KafkaDestination(kafka), sink="kafka")) as shop,
        Browser() as browser,
    ):
        kafka.create_topics("shop.orders", partitions=3, config={"max.message.bytes": 65_536})
        shop.configure({"name": "shop", "route": {"topic": "shop.orders"}})
        shop.configure({"kafka": {"properties": {"compression.codec": "none"}}})
        shop.restart(admin_token=ADMIN)
        for order, event_type, size in EVENTS:
            shop.emit(f"order-{order}", event_type, {"order": order, "invoice": "x" * size})
            shop.wait_confirmed(PATIENCE_S)
        resize(browser, WIDTH)
        shop.open_page(browser, ADMIN)
        enter(browser, "#event-id", "order-17")
        browser.wait_text('[data-field="trace"]', "3 events")
        browser.wait_text('[data-field="list"]', "order-12")
        end = "document.getElementById('dead-letters').getBoundingClientRect().bottom + scrollY"
        browser.script("document.activeElement.blur()")
        height = browser.script(end) + 12
        clip = {"x": 0, "y": 0, "width": WIDTH, "height": height, "scale": 1}
        shot = browser.ask("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)
    picture = recompressed(base64.b64decode(shot["data"]))
    assert len(picture) < BYTES_MAX, f"the picture has {len(picture)} bytes"
    PICTURE.write_bytes(picture)


if __name__ == "__main__":
    main()
