#!/usr/bin/env python3
"""Adds rdkafka_produce_merge.c, and the lines that call it, to librdkafka's source.

Usage: add_merging.py SOURCE_FOLDER. No line of the library is changed or removed. Each insertion
names a text that must occur exactly once, so a source that has changed there is refused.
"""

import shutil
import sys
from pathlib import Path
from typing import NamedTuple

ADDED = Path(__file__).with_name("rdkafka_produce_merge.c")


class Insertion(NamedTuple):
    """`lines` go before the line that has `anchor`, or with `after` behind it."""

    file: str
    anchor: str
    lines: str
    after: bool = False


_API = """
/**
 * @brief Builds no new batch until rd_kafka_produce_release().
 *
 * What is produced meanwhile then goes in as few batches and requests as its
 * size allows. Holds nest. They have no effect unless
 * \\c produce.request.max.partitions is above 1.
 */
RD_EXPORT
void rd_kafka_produce_hold(rd_kafka_t *rk);

/** @brief Ends a hold of rd_kafka_produce_hold(). */
RD_EXPORT
void rd_kafka_produce_release(rd_kafka_t *rk);

/**
 * @brief Limits a request of several partitions to \\p bytes before compression.
 *
 * A slow link or a quota can otherwise delay a large request past its timeout.
 * A larger batch goes alone. With 0 only \\c batch.size and
 * \\c message.max.bytes apply.
 */
RD_EXPORT
void rd_kafka_produce_merge_limit(rd_kafka_t *rk, int64_t bytes);
"""

_PROPERTY = """\
    {_RK_GLOBAL | _RK_PRODUCER, "produce.request.max.partitions", _RK_C_INT,
     _RK(produce_max_partitions),
     "Maximum number of partitions in one ProduceRequest. Above 1, each "
     "partition has at most one batch in flight.",
     1, 100000, 1},

"""

_DECLARATIONS = """\
rd_kafka_buf_t *rd_kafka_produce_merge(rd_kafka_broker_t *rkb);
rd_bool_t rd_kafka_broker_is_held(rd_kafka_broker_t *rkb);
void rd_kafka_produce_throttled(rd_kafka_broker_t *rkb, int32_t throttle_ms);
void rd_kafka_produce_settle_begin(rd_kafka_toppar_t *rktp);
void rd_kafka_produce_settle_end(rd_kafka_broker_t *rkb,
                                 rd_kafka_toppar_t *rktp);
void rd_kafka_produce_round_begin(rd_kafka_broker_t *rkb);
int rd_kafka_produce_round_space(rd_kafka_broker_t *rkb,
                                 rd_kafka_toppar_t *rktp,
                                 int space);
"""

_BEFORE_SENDING = """\
                rd_kafka_buf_t *envelope = rd_kafka_produce_merge(rkb);
                if (envelope)
                        rd_kafka_buf_finalize(rkb->rkb_rk, rkbuf = envelope);

"""

INSERTIONS = (
    Insertion("CMakeLists.txt", "rdkafka_msgset_writer.c", f"    {ADDED.name}\n"),
    Insertion("Makefile", "rdkafka_msgset_writer.c", f"\t\t{ADDED.name} \\\n"),
    Insertion("rdkafka.h", "rd_kafka_purge(rd_kafka_t *rk", _API, after=True),
    Insertion(
        "rdkafka_conf.h", "queue_backpressure_thres", "        int produce_max_partitions;\n"
    ),
    Insertion("rdkafka_conf.c", '"queue.buffering.backpressure.threshold",', _PROPERTY),
    Insertion(
        "rdkafka_int.h",
        "rk_flushing",
        "        rd_atomic32_t rk_hold;        /**< rd_kafka_produce_hold() */\n"
        "        rd_atomic64_t rk_merge_limit; /**< 0 if there is none. */\n",
    ),
    Insertion(
        "rdkafka.c",
        "rd_atomic32_init(&rk->rk_flushing",
        "        rd_atomic32_init(&rk->rk_hold, 0);\n"
        "        rd_atomic64_init(&rk->rk_merge_limit, 0);\n",
    ),
    Insertion(
        "rdkafka_broker.h",
        "int rkb_max_inflight",
        "        rd_atomic32_t rkb_wake_after_hold;\n"
        "        rd_ts_t rkb_muted_until;  /**< The end of the last throttling. */\n"
        "        rd_bool_t rkb_round_open; /**< Partitions may add a request. */\n\n",
    ),
    Insertion("rdkafka_broker.h", "int rd_kafka_send(", _DECLARATIONS),
    Insertion(
        "rdkafka_buf.h",
        "} Produce;",
        "                        size_t of_Partition; /**< Of its number. */\n"
        "                        size_t uncompressed_len;\n",
    ),
    Insertion(
        "rdkafka_msgset_writer.c",
        "/* Partition */",
        "        rkbuf->rkbuf_u.Produce.of_Partition = rd_buf_len(&rkbuf->rkbuf_buf);\n\n",
    ),
    Insertion(
        "rdkafka_msgset_writer.c",
        "/* Compress the message set */",
        "        rkbuf->rkbuf_u.Produce.uncompressed_len = rd_buf_len(&rkbuf->rkbuf_buf);\n\n",
    ),
    Insertion(
        "rdkafka_broker.c",
        "rd_atomic32_init(&rkb->rkb_down_reported",
        "        rd_atomic32_init(&rkb->rkb_wake_after_hold, 0);\n",
    ),
    Insertion(
        "rdkafka_broker.c",
        "flushing = may_send &&",
        "        rd_kafka_produce_round_begin(rkb);\n\n",
    ),
    Insertion(
        "rdkafka_broker.c",
        "if (unlikely(!may_send)) {",
        "        max_requests = rd_kafka_produce_round_space(rkb, rktp, max_requests);\n\n",
    ),
    Insertion(
        "rdkafka_broker.c",
        "if (unlikely(rkbuf->rkbuf_flags & RD_KAFKA_OP_F_NEED_MAKE)) {",
        _BEFORE_SENDING,
    ),
    Insertion(
        "rdkafka_partition.h",
        "rd_atomic32_t rktp_msgs_inflight",
        "        rd_atomic32_t rktp_settling; /**< Responses being handled. */\n\n",
    ),
    Insertion(
        "rdkafka_partition.c",
        "rd_atomic32_init(&rktp->rktp_msgs_inflight",
        "        rd_atomic32_init(&rktp->rktp_settling, 0);\n",
    ),
    Insertion(
        "rdkafka_request.c",
        "/* Decrease partition's messages in-flight counter */",
        "        rd_kafka_produce_settle_begin(rktp);\n\n",
    ),
    Insertion(
        "rdkafka_request.c",
        "if (rd_kafka_is_idempotent(rk) && last_inflight)",
        "        rd_kafka_produce_settle_end(rkb, rktp);\n\n",
    ),
    Insertion(
        "rdkafka_request.c",
        "rd_kafka_op_throttle_time(rkb, rkb->rkb_rk->rk_rep",
        "                rd_kafka_produce_throttled(rkb, Throttle_Time);\n",
    ),
    Insertion(
        "rdkafka_broker.c",
        "rkb->rkb_req_timeouts = 0;",
        "        rkb->rkb_muted_until  = 0;\n",
    ),
    # A hold would otherwise wake the broker's thread in vain, once for each partition.
    Insertion(
        "rdkafka_partition.c",
        "rd_kafka_msgq_may_wakeup(&rktp->rktp_msgq, now) &&",
        "                     !(rktp->rktp_broker &&\n"
        "                       rd_kafka_broker_is_held(rktp->rktp_broker)) &&\n",
        after=True,
    ),
)


def insert(folder: Path, insertion: Insertion) -> None:
    path = folder / insertion.file
    lines = path.read_text(encoding="utf-8").splitlines(keepends=True)
    found = [number for number, line in enumerate(lines) if insertion.anchor in line]
    if len(found) != 1:
        raise SystemExit(
            f'add_merging.py: {insertion.file} has "{insertion.anchor}" {len(found)} times, and '
            "not once; see docs/internals/dependencies.md"
        )
    lines.insert(found[0] + insertion.after, insertion.lines)
    path.write_text("".join(lines), encoding="utf-8")


def main() -> None:
    if len(sys.argv) != 2:
        raise SystemExit("usage: add_merging.py SOURCE_FOLDER")
    folder = Path(sys.argv[1], "src")
    shutil.copy(ADDED, folder)
    for insertion in INSERTIONS:
        insert(folder, insertion)


if __name__ == "__main__":
    main()
