import contextlib

import pytest

from support.rigs.receipts import PLAIN, ReceiptRig


@pytest.fixture
def receipts(victim_postgres, victim_kafka):
    """Makes ReceiptRigs on which `init` has run, and which are closed with the test."""
    with contextlib.ExitStack() as stack:

        def make(sql=PLAIN, *flags, **options):
            rig = ReceiptRig(victim_postgres, victim_kafka, sql, **options)
            return stack.enter_context(contextlib.closing(rig)).init(*flags)

        yield make
