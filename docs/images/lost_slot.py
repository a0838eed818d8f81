#!/usr/bin/env python3
"""Draws lost-slot.svg, which shows how receipts reveal the rows that a lost slot has missed.

Run: docs/images/lost_slot.py > docs/images/lost-slot.svg
"""
# The drawing tools of outbox.py have no type annotations.
# mypy: disable-error-code="no-untyped-call"

import sys

from outbox import Drawing, document

WIDTH, HEIGHT = 900, 340
LEFT, STEP, CELL = 160, 90, 80
ROWS = range(1, 9)
MISSED = range(4, 7)
TITLE = (
    "Rows 1 to 3 were sent and have receipts. The slot is then lost, so rows 4 to 6 have none, "
    "and the relay sends them from the table. A new slot delivers rows 7 and 8."
)


def span(draw: Drawing, rows: range, y: int, kind: str, *lines: str) -> None:
    """Draws one box with centred text across the columns of these rows."""
    x, width = LEFT + (rows[0] - 1) * STEP, (len(rows) - 1) * STEP + CELL
    draw.box(x, y, width, 20 + 20 * len(lines), kind, 4)
    for number, words in enumerate(lines):
        draw.text(x + width / 2, y + 25 + 20 * number, words, "", "middle")


def draw_all() -> Drawing:
    draw = Drawing()
    draw.box(1, 1, WIDTH - 2, HEIGHT - 2, "card", 12)
    for y, label in ((75, "Slot"), (135, "Outbox table"), (195, "Receipt"), (285, "Delivery")):
        draw.text(24, y, label, "title")
    draw.text(LEFT, 31, "time", "small soft")
    draw.arrow((LEFT + 36, 27), (WIDTH - 30, 27), back=True)

    span(draw, range(1, 4), 50, "relay", "the old slot")
    span(draw, MISSED, 50, "event", "lost, as in a failover")
    span(draw, range(7, 9), 50, "relay", "a new slot")
    for row in ROWS:
        column = range(row, row + 1)
        span(draw, column, 110, "event" if row in MISSED else "cell", f"row {row}")
        span(draw, column, 170, *(("event", "none") if row in MISSED else ("cell", "yes")))
    middle = LEFT + 4 * STEP + CELL // 2
    draw.arrow((middle, 210), (middle, 250))
    draw.text(middle + 12, 235, "no receipt, so the slot missed them", "small")
    span(draw, range(1, 4), 250, "box", "sent from the WAL,", "and not sent again")
    span(draw, MISSED, 250, "event", "sent from the table,", "ahead of newer events")
    span(draw, range(7, 9), 250, "box", "sent from the WAL", "as usual")
    return draw


if __name__ == "__main__":
    sys.stdout.write(document(draw_all().parts, WIDTH, HEIGHT, TITLE))
