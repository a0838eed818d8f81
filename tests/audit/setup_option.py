"""The option --setup, which the audits of all sinks share."""

from audit.plan import POLLING
from support.rigs.installation import DELETED, INIT, SETUPS


def add_to(parser):
    parser.add_argument(
        "--setup",
        choices=SETUPS,
        default=INIT,
        help="init (default): the table and receipts that init gives; deleted: the same, and each "
        "row is deleted at once; no-receipts: the table alone",
    )


def check(parser, asked):
    if asked.setup == DELETED and asked.plugin in (POLLING, "all"):
        parser.error("polling cannot see rows that are deleted at once; add --plugin wal2json")
