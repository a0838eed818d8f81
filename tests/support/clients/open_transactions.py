"""A killed relay leaves its Kafka transaction open, and readers of its topics wait for a minute."""

from support.cleanup import wait_until
from support.proxies import kafka_wire

_UNFINISHED = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"]


def abort_open_transactions(broker):
    """Do now what the broker does at their timeout. For a cluster of one broker."""

    def none_left():
        try:
            listed = kafka_wire.call(broker.port, "ListTransactions", 0, StateFilters=_UNFINISHED)
        except ConnectionError:  # A broker that has only just started may hang up.
            return False
        for state in listed["TransactionStates"]:
            if state["TransactionState"] == "Ongoing":
                kafka_wire.call(
                    broker.port,
                    "InitProducerId",
                    1,
                    TransactionalId=state["TransactionalId"],
                    TransactionTimeoutMs=1_000,
                )
        return listed["ErrorCode"] == 0 and not listed["TransactionStates"]

    wait_until(none_left, 60, "open Kafka transactions to end")
