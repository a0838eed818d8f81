"""Takes docs/images/status-page.png: the page of a real, healthy relay under a light load.

Run: PYTHONPATH=tests python3 -m support.rigs.page_picture
"""

import base64
import contextlib
import pathlib
import random
import struct
import time
import zlib

from support.clients.browser import Browser
from support.rigs.incident import Shop
from support.rigs.matrix_site import KafkaDestination
from support.rigs.status_page import resize
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

PICTURE = pathlib.Path(__file__).resolve().parents[3] / "docs/images/status-page.png"
BYTES_MAX = 150_000
WIDTH = 1100
#: The graphs span 30 seconds at first, and the load fills them.
LOAD_S = 32
EVENT_TYPES = ("OrderPlaced", "OrderPaid", "OrderShipped")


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


def place_orders(shop):
    end = time.monotonic() + LOAD_S
    order = 0
    while time.monotonic() < end:
        order += 1
        for event_type in EVENT_TYPES:
            shop.emit(f"order-{order}", event_type, {"order": order})
        time.sleep(random.expovariate(10))


def main():
    with (
        PostgresCluster() as cluster,
        shared_broker() as kafka,
        contextlib.closing(Shop(cluster, KafkaDestination(kafka), sink="kafka")) as shop,
        Browser() as browser,
    ):
        kafka.create_topics("shop.orders", partitions=3)
        shop.configure({"name": "shop", "route": {"topic": "shop.orders"}})
        shop.restart()
        resize(browser, WIDTH)
        shop.open_page(browser)
        place_orders(shop)
        browser.wait_text("#overall", "✓ ready")
        end = "document.querySelector('[data-graph]').parentElement.getBoundingClientRect().bottom"
        height = browser.script(end) + 10
        clip = {"x": 0, "y": 0, "width": WIDTH, "height": height, "scale": 1}
        shot = browser.ask("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)
    picture = recompressed(base64.b64decode(shot["data"]))
    assert len(picture) < BYTES_MAX, f"the picture has {len(picture)} bytes"
    PICTURE.write_bytes(picture)


if __name__ == "__main__":
    main()
