/*
 * Copyright The Outrider authors.
 * SPDX-License-Identifier: BSD-2-Clause
 *
 * This file has librdkafka's licence and style, so that it can become part of
 * that library.
 */

/**
 * @name Several partitions in one ProduceRequest.
 *
 * Each partition's batch is still built as a request of its own, a "part",
 * with its own sequence numbers, retries and error handling. Whenever the
 * output queue is empty, a "round" lets every partition add one part to it.
 *
 * Just before transmission, the parts at the head of the queue are copied into
 * one request, the "envelope". Its response is cut into the responses that the
 * parts would have received alone, and their usual handlers run. A timeout, a
 * purge or a lost connection reaches all parts of an envelope.
 *
 * The statistics outbuf_msg_cnt and waitresp_msg_cnt do not count the messages
 * of an envelope.
 *
 * @locality broker thread, unless a function says otherwise
 */

#include "rdkafka_int.h"
#include "rdkafka_broker.h"
#include "rdkafka_partition.h"
#include "rdkafka_topic.h"

/** The versions of Produce whose layout this file knows. */
#define RD_KAFKA_MERGE_VERSION_MIN 3
#define RD_KAFKA_MERGE_VERSION_MAX 12

typedef struct rd_kafka_part_s {
        rd_kafka_buf_t *request;
        const rd_kafkap_str_t *topic;
        int32_t partition;
        size_t reply_of;  /**< Where its entry begins in the response. */
        size_t reply_len; /**< 0 if the response has no entry for it. */
} rd_kafka_part_t;

typedef struct rd_kafka_envelope_s {
        int cnt;
        rd_kafka_part_t parts[1]; /**< Sorted by topic and partition. */
} rd_kafka_envelope_t;


static rd_bool_t rd_kafka_merges(const rd_kafka_t *rk) {
        return rk->rk_conf.produce_max_partitions > 1;
}

static rd_kafka_envelope_t *rd_kafka_envelope_new(int cnt) {
        rd_kafka_envelope_t *env =
            rd_calloc(1, sizeof(*env) + cnt * sizeof(env->parts[0]));
        env->cnt = cnt;
        return env;
}

static int rd_kafka_part_topic_cmp(const rd_kafka_part_t *a,
                                   const rd_kafka_part_t *b) {
        if (a->topic == b->topic)
                return 0;
        if (a->topic->len != b->topic->len)
                return RD_CMP(a->topic->len, b->topic->len);
        return memcmp(a->topic->str, b->topic->str, a->topic->len);
}

static int rd_kafka_part_cmp(const void *_a, const void *_b) {
        const rd_kafka_part_t *a = _a, *b = _b;
        int r = rd_kafka_part_topic_cmp(a, b);
        return r ? r : RD_CMP(a->partition, b->partition);
}

/** @brief Appends \p len bytes of \p src, from offset \p of, to \p dst. */
static void rd_kafka_buf_write_range(rd_kafka_buf_t *dst,
                                     rd_kafka_buf_t *src,
                                     size_t of,
                                     size_t len) {
        rd_slice_t slice;
        const void *p;
        size_t n;

        /* At the very end of src this fails, and leaves the slice unset. */
        if (rd_slice_init(&slice, &src->rkbuf_buf, of, len) == -1)
                return;
        while ((n = rd_slice_reader(&slice, &p)))
                rd_kafka_buf_write(dst, p, n);
}



/**
 * @name Splitting the response
 * @{
 */

/** @brief Moves the reader past what follows a partition's number. */
static rd_kafka_resp_err_t rd_kafka_skip_part_reply(rd_kafka_buf_t *rkbuf) {
        const int log_decode_errors = LOG_ERR;
        const int16_t ApiVersion    = rkbuf->rkbuf_reqhdr.ApiVersion;
        int32_t RecordErrorsCnt;

        /* ErrorCode, BaseOffset, LogAppendTimeMs */
        rd_kafka_buf_skip(rkbuf, 2 + 8 + 8);
        if (ApiVersion >= 5)
                rd_kafka_buf_skip(rkbuf, 8); /* LogStartOffset */

        if (ApiVersion >= 8) {
                rd_kafka_buf_read_arraycnt(rkbuf, &RecordErrorsCnt, -1);
                if (RecordErrorsCnt < 0)
                        rd_kafka_buf_parse_fail(rkbuf, "RecordErrors is null");
                while (RecordErrorsCnt-- > 0) {
                        rd_kafka_buf_skip(rkbuf, 4); /* BatchIndex */
                        rd_kafka_buf_skip_str(rkbuf);
                        rd_kafka_buf_skip_tags(rkbuf);
                }
                rd_kafka_buf_skip_str(rkbuf); /* ErrorMessage */
        }
        rd_kafka_buf_skip_tags(rkbuf);
        return RD_KAFKA_RESP_ERR_NO_ERROR;

err_parse:
        return rkbuf->rkbuf_err;
}

/** @brief Finds each part's entry, and leaves the reader after the last. */
static rd_kafka_resp_err_t rd_kafka_envelope_index(rd_kafka_envelope_t *env,
                                                   rd_kafka_buf_t *rkbuf) {
        const int log_decode_errors = LOG_ERR;
        int32_t TopicCnt, PartitionCnt;
        rd_kafkap_str_t topic;
        rd_kafka_part_t key = RD_ZERO_INIT, *part;

        key.topic = &topic;
        rd_kafka_buf_read_arraycnt(rkbuf, &TopicCnt, env->cnt);
        while (TopicCnt-- > 0) {
                rd_kafka_buf_read_str(rkbuf, &topic);
                if (!topic.str)
                        rd_kafka_buf_parse_fail(rkbuf, "Topic name is null");

                rd_kafka_buf_read_arraycnt(rkbuf, &PartitionCnt, env->cnt);
                while (PartitionCnt-- > 0) {
                        size_t of = rd_slice_abs_offset(&rkbuf->rkbuf_reader);

                        rd_kafka_buf_read_i32(rkbuf, &key.partition);
                        if (rd_kafka_skip_part_reply(rkbuf))
                                goto err_parse;

                        part = bsearch(&key, env->parts, env->cnt, sizeof(key),
                                       rd_kafka_part_cmp);
                        if (!part || part->reply_len)
                                rd_kafka_buf_parse_fail(
                                    rkbuf,
                                    "Partition %" PRId32
                                    " was not in the request, "
                                    "or is answered twice",
                                    key.partition);
                        part->reply_of = of;
                        part->reply_len =
                            rd_slice_abs_offset(&rkbuf->rkbuf_reader) - of;
                }
                rd_kafka_buf_skip_tags(rkbuf);
        }
        return RD_KAFKA_RESP_ERR_NO_ERROR;

err_parse:
        return rkbuf->rkbuf_err;
}

/**
 * @brief Builds the response that \p part would have received alone.
 *
 * All parts get what follows the topics: the throttle time, and the addresses
 * of new leaders.
 */
static rd_kafka_buf_t *rd_kafka_part_reply(const rd_kafka_part_t *part,
                                           rd_kafka_buf_t *whole) {
        const size_t counts_and_tags = 32;
        const size_t rest_of  = rd_slice_abs_offset(&whole->rkbuf_reader);
        const size_t rest_len = rd_slice_remains(&whole->rkbuf_reader);
        const size_t size =
            counts_and_tags + part->topic->len + part->reply_len + rest_len;
        rd_kafka_buf_t *reply = rd_kafka_buf_new0(
            1, size, whole->rkbuf_flags & RD_KAFKA_BUF_FLAGS_RESP_COPY_MASK);

        /* The parsers take a string that spans two segments for NULL. */
        rd_buf_write_ensure_contig(&reply->rkbuf_buf, size);
        reply->rkbuf_reqhdr = whole->rkbuf_reqhdr;
        reply->rkbuf_rkb    = whole->rkbuf_rkb;
        rd_kafka_broker_keep(reply->rkbuf_rkb);

        rd_kafka_buf_write_arraycnt(reply, 1);
        rd_kafka_buf_write_kstr(reply, part->topic);
        rd_kafka_buf_write_arraycnt(reply, 1);
        rd_kafka_buf_write_range(reply, whole, part->reply_of, part->reply_len);
        rd_kafka_buf_write_tags_empty(reply);
        rd_kafka_buf_write_range(reply, whole, rest_of, rest_len);

        rd_slice_init_full(&reply->rkbuf_reader, &reply->rkbuf_buf);
        return reply;
}

/** @brief Gives each part the envelope's error, or its share of the reply. */
static void rd_kafka_handle_envelope(rd_kafka_t *rk,
                                     rd_kafka_broker_t *rkb,
                                     rd_kafka_resp_err_t err,
                                     rd_kafka_buf_t *whole,
                                     rd_kafka_buf_t *envelope,
                                     void *opaque) {
        rd_kafka_envelope_t *env = opaque;
        int i;

        /* With acks=0 there is neither an error nor a response. */
        if (!err && whole)
                err = rd_kafka_envelope_index(env, whole);

        for (i = 0; i < env->cnt; i++) {
                const rd_kafka_part_t *part  = &env->parts[i];
                rd_kafka_buf_t *request      = part->request;
                rd_kafka_buf_t *reply        = NULL;
                rd_kafka_resp_err_t part_err = err;

                /* This decides whether a failed batch may have been stored. */
                request->rkbuf_flags |=
                    envelope->rkbuf_flags & RD_KAFKA_OP_F_SENT;
                request->rkbuf_ts_sent = envelope->rkbuf_ts_sent;

                if (!err && whole && part->reply_len)
                        reply = rd_kafka_part_reply(part, whole);
                else if (!err && whole)
                        part_err = RD_KAFKA_RESP_ERR__BAD_MSG;

                request->rkbuf_cb(rk, rkb, part_err, reply, request,
                                  request->rkbuf_opaque);
                rd_kafka_buf_destroy(request);
                if (reply)
                        rd_kafka_buf_destroy(reply);
        }
        rd_free(env);
}

/**@}*/



/**
 * @name Merging the requests
 * @{
 */

/** @returns true if \p rkbuf is a part of which nothing has been sent. */
static rd_bool_t rd_kafka_is_unsent_part(const rd_kafka_buf_t *rkbuf) {
        return rkbuf->rkbuf_reqhdr.ApiKey == RD_KAFKAP_Produce &&
               rkbuf->rkbuf_reqhdr.ApiVersion >= RD_KAFKA_MERGE_VERSION_MIN &&
               rkbuf->rkbuf_reqhdr.ApiVersion <= RD_KAFKA_MERGE_VERSION_MAX &&
               rkbuf->rkbuf_batch.rktp && !rkbuf->rkbuf_corrid;
}

static const rd_kafka_topic_conf_t *
rd_kafka_part_conf(const rd_kafka_buf_t *rkbuf) {
        return &rkbuf->rkbuf_batch.rktp->rktp_rkt->rkt_conf;
}

/** @returns true if two parts agree in all that a request has only once. */
static rd_bool_t rd_kafka_parts_agree(const rd_kafka_buf_t *a,
                                      const rd_kafka_buf_t *b) {
        const rd_kafka_topic_conf_t *a_conf = rd_kafka_part_conf(a),
                                    *b_conf = rd_kafka_part_conf(b);

        return a->rkbuf_reqhdr.ApiVersion == b->rkbuf_reqhdr.ApiVersion &&
               rd_kafka_pid_eq(a->rkbuf_batch.pid, b->rkbuf_batch.pid) &&
               a_conf->required_acks == b_conf->required_acks &&
               a_conf->request_timeout_ms == b_conf->request_timeout_ms;
}

/** @returns how many parts, from \p first on, fit into one envelope. */
static int rd_kafka_parts_fitting(rd_kafka_t *rk, const rd_kafka_buf_t *first) {
        const rd_kafka_conf_t *conf = &rk->rk_conf;
        const int64_t limit         = rd_atomic64_get(&rk->rk_merge_limit);
        int64_t room = RD_MIN(conf->batch_size, conf->max_msg_size);
        const rd_kafka_buf_t *next;
        int cnt = 0;

        if (limit > 0)
                room = RD_MIN(room, limit);

        for (next = first; next && cnt < conf->produce_max_partitions;
             next = TAILQ_NEXT(next, rkbuf_link), cnt++) {
                if (!rd_kafka_is_unsent_part(next) ||
                    !rd_kafka_parts_agree(first, next))
                        break;
                /* Compression can also make a batch larger. */
                room -= (int64_t)RD_MAX(next->rkbuf_u.Produce.uncompressed_len,
                                        rd_buf_len(&next->rkbuf_buf));
                if (room < 0)
                        break;
        }
        return cnt;
}

/** @returns the \p cnt parts from \p next on, or NULL if they cannot share a
 *           request because a partition occurs twice. */
static rd_kafka_envelope_t *rd_kafka_envelope_collect(rd_kafka_buf_t *next,
                                                      int cnt) {
        rd_kafka_envelope_t *env = rd_kafka_envelope_new(cnt);
        int i;

        for (i = 0; i < cnt; i++, next = TAILQ_NEXT(next, rkbuf_link)) {
                const rd_kafka_toppar_t *rktp = next->rkbuf_batch.rktp;
                env->parts[i].request         = next;
                env->parts[i].topic           = rktp->rktp_rkt->rkt_topic;
                env->parts[i].partition       = rktp->rktp_partition;
        }
        qsort(env->parts, cnt, sizeof(env->parts[0]), rd_kafka_part_cmp);

        for (i = 1; i < cnt; i++) {
                if (!rd_kafka_part_cmp(&env->parts[i - 1], &env->parts[i])) {
                        rd_free(env);
                        return NULL;
                }
        }
        return env;
}

/** @returns the index of the first part after \p i that has another topic. */
static int rd_kafka_envelope_next_topic(const rd_kafka_envelope_t *env, int i) {
        const rd_kafka_part_t *part = &env->parts[i];

        while (i < env->cnt && !rd_kafka_part_topic_cmp(part, &env->parts[i]))
                i++;
        return i;
}

static void rd_kafka_envelope_write_topics(const rd_kafka_envelope_t *env,
                                           rd_kafka_buf_t *rkbuf) {
        /* A part ends with the empty tags of its topic and of itself. */
        const size_t tail = rkbuf->rkbuf_flags & RD_KAFKA_OP_F_FLEXVER ? 2 : 0;
        int TopicCnt      = 0, i, end;

        for (i = 0; i < env->cnt; i = rd_kafka_envelope_next_topic(env, i))
                TopicCnt++;
        rd_kafka_buf_write_arraycnt(rkbuf, TopicCnt);

        for (i = 0; i < env->cnt;) {
                end = rd_kafka_envelope_next_topic(env, i);
                rd_kafka_buf_write_kstr(rkbuf, env->parts[i].topic);
                rd_kafka_buf_write_arraycnt(rkbuf, end - i);
                for (; i < end; i++) {
                        rd_kafka_buf_t *request = env->parts[i].request;
                        size_t of = request->rkbuf_u.Produce.of_Partition;
                        rd_kafka_buf_write_range(
                            rkbuf, request, of,
                            rd_buf_len(&request->rkbuf_buf) - of - tail);
                }
                rd_kafka_buf_write_tags_empty(rkbuf);
        }
}

/** @returns the unfinalized request for \p env, which it then owns. */
static rd_kafka_buf_t *rd_kafka_envelope_request(rd_kafka_broker_t *rkb,
                                                 rd_kafka_envelope_t *env) {
        const rd_kafka_buf_t *any         = env->parts[0].request;
        const rd_kafka_topic_conf_t *conf = rd_kafka_part_conf(any);
        rd_kafka_buf_t *rkbuf;
        size_t size = 0;
        int i;

        for (i = 0; i < env->cnt; i++)
                size += rd_buf_len(&env->parts[i].request->rkbuf_buf);

        rkbuf = rd_kafka_buf_new_flexver_request(
            rkb, RD_KAFKAP_Produce, 1, size,
            !!(any->rkbuf_flags & RD_KAFKA_OP_F_FLEXVER));
        rd_kafka_msgq_init(&rkbuf->rkbuf_batch.msgq);
        rkbuf->rkbuf_reqhdr.ApiVersion = any->rkbuf_reqhdr.ApiVersion;
        rkbuf->rkbuf_flags |= any->rkbuf_flags & RD_KAFKA_OP_F_NO_RESPONSE;
        rkbuf->rkbuf_ts_enq      = any->rkbuf_ts_enq;
        rkbuf->rkbuf_ts_timeout  = any->rkbuf_ts_timeout;
        rkbuf->rkbuf_abs_timeout = any->rkbuf_abs_timeout;
        rkbuf->rkbuf_rel_timeout = 0;
        rkbuf->rkbuf_cb          = rd_kafka_handle_envelope;
        rkbuf->rkbuf_opaque      = env;
        for (i = 0; i < env->cnt; i++) {
                const rd_kafka_buf_t *request = env->parts[i].request;
                rkbuf->rkbuf_features |= request->rkbuf_features;
                rkbuf->rkbuf_ts_timeout =
                    RD_MIN(rkbuf->rkbuf_ts_timeout, request->rkbuf_ts_timeout);
                rkbuf->rkbuf_abs_timeout = RD_MIN(rkbuf->rkbuf_abs_timeout,
                                                  request->rkbuf_abs_timeout);
        }

        rd_kafka_buf_write_kstr(rkbuf, rkb->rkb_rk->rk_eos.transactional_id);
        rd_kafka_buf_write_i16(rkbuf, conf->required_acks);
        rd_kafka_buf_write_i32(rkbuf, conf->request_timeout_ms);
        rd_kafka_envelope_write_topics(env, rkbuf);
        return rkbuf;
}

/** @brief Lets the timeouts of the requests from \p next on run from \p from.
 *         The timeouts of their messages still hold. */
static void
rd_kafka_restart_timeouts(rd_kafka_t *rk, rd_kafka_buf_t *next, rd_ts_t from) {
        for (; next; next = TAILQ_NEXT(next, rkbuf_link))
                rd_kafka_buf_calc_timeout(rk, next, from);
}

/**
 * @brief Call it with the throttle time of a ProduceResponse.
 *
 * The broker reads nothing from the connection for that long (KIP-219). The
 * last request in flight would otherwise wait for the sum of several such
 * times, and time out although the broker keeps answering.
 */
void rd_kafka_produce_throttled(rd_kafka_broker_t *rkb, int32_t throttle_ms) {
        rd_kafka_t *rk = rkb->rkb_rk;

        if (throttle_ms <= 0 || !rd_kafka_merges(rk))
                return;

        rkb->rkb_muted_until = rd_clock() + (rd_ts_t)throttle_ms * 1000;
        rd_kafka_restart_timeouts(rk,
                                  TAILQ_FIRST(&rkb->rkb_waitresps.rkbq_bufs),
                                  rkb->rkb_muted_until);
        rd_kafka_restart_timeouts(rk, TAILQ_FIRST(&rkb->rkb_outbufs.rkbq_bufs),
                                  rkb->rkb_muted_until);
}

/**
 * @brief Replaces the parts at the head of the output queue by an envelope.
 *        Call it when the head of that queue is about to be sent.
 *
 * @returns the envelope, which the caller must finalize, or NULL if the queue
 *          is unchanged.
 */
rd_kafka_buf_t *rd_kafka_produce_merge(rd_kafka_broker_t *rkb) {
        rd_kafka_t *rk           = rkb->rkb_rk;
        rd_kafka_bufq_t *outbufs = &rkb->rkb_outbufs;
        rd_kafka_buf_t *first    = TAILQ_FIRST(&outbufs->rkbq_bufs);
        rd_kafka_buf_t *envelope = NULL;
        rd_kafka_envelope_t *env;
        rd_ts_t now;
        int cnt, i;

        if (!rd_kafka_merges(rk))
                return NULL;

        cnt = rd_kafka_parts_fitting(rk, first);
        if (cnt > 1 && (env = rd_kafka_envelope_collect(first, cnt))) {
                first = envelope = rd_kafka_envelope_request(rkb, env);
                TAILQ_INSERT_HEAD(&outbufs->rkbq_bufs, envelope, rkbuf_link);
                rd_atomic32_add(&outbufs->rkbq_cnt, 1);
                for (i = 0; i < cnt; i++)
                        rd_kafka_bufq_deq(outbufs, env->parts[i].request);
        }

        /* A round can take longer than socket.timeout.ms to send, and a
         * timeout in the queue would drop a connection that works. Without
         * rounds, what follows the head would not have been built yet. */
        now = rd_clock();
        if (now < rkb->rkb_muted_until)
                rd_kafka_restart_timeouts(rk, first, rkb->rkb_muted_until);
        else
                rd_kafka_restart_timeouts(rk, TAILQ_NEXT(first, rkbuf_link),
                                          now);
        return envelope;
}

/**
 * @locality any thread
 */
void rd_kafka_produce_merge_limit(rd_kafka_t *rk, int64_t bytes) {
        rd_atomic64_set(&rk->rk_merge_limit, bytes);
}

/**@}*/



/**
 * @name Rounds, and the application's hold
 * @{
 */

/**
 * @returns true during a hold. The broker is then woken at its end.
 *
 * @locality any thread
 */
rd_bool_t rd_kafka_broker_is_held(rd_kafka_broker_t *rkb) {
        if (likely(!rd_atomic32_get(&rkb->rkb_rk->rk_hold)))
                return rd_false;

        /* If the hold ends now, either its end sees this or we see its end. */
        rd_atomic32_set(&rkb->rkb_wake_after_hold, 1);
        return !!rd_atomic32_get(&rkb->rkb_rk->rk_hold);
}

/** @brief Call it before the broker's partitions are served. */
void rd_kafka_produce_round_begin(rd_kafka_broker_t *rkb) {
        rkb->rkb_round_open = !rd_kafka_bufq_cnt(&rkb->rkb_outbufs);
}

/**
 * @brief Call it before a batch stops counting in rktp_msgs_inflight.
 *
 * A failed batch returns to its partition's queue only later. Until then a new
 * leader's thread must not send the messages that follow it.
 */
void rd_kafka_produce_settle_begin(rd_kafka_toppar_t *rktp) {
        rd_atomic32_add(&rktp->rktp_settling, 1);
}

/** @brief Call it when the batch has been reported, or queued for a retry. */
void rd_kafka_produce_settle_end(rd_kafka_broker_t *rkb,
                                 rd_kafka_toppar_t *rktp) {
        rd_atomic32_sub(&rktp->rktp_settling, 1);
        if (!rd_kafka_merges(rkb->rkb_rk))
                return;

        rd_kafka_toppar_lock(rktp);
        if (rktp->rktp_broker && rktp->rktp_broker != rkb)
                rd_kafka_q_yield(rktp->rktp_broker->rkb_ops);
        rd_kafka_toppar_unlock(rktp);
}

/** @returns true while a batch of the partition has no outcome. */
static rd_bool_t rd_kafka_toppar_has_open_batch(rd_kafka_toppar_t *rktp) {
        /* The second counter rises before the first one falls. */
        return rd_atomic32_get(&rktp->rktp_msgs_inflight) > 0 ||
               rd_atomic32_get(&rktp->rktp_settling) > 0;
}

/**
 * @returns how many requests the partition may build now. \p space is the
 *          answer without merging.
 *
 * @locks rd_kafka_toppar_lock(rktp) MUST be held until the messages have been
 *        taken, or a hold that begins meanwhile would be cut in two.
 */
int rd_kafka_produce_round_space(rd_kafka_broker_t *rkb,
                                 rd_kafka_toppar_t *rktp,
                                 int space) {
        if (!rd_kafka_merges(rkb->rkb_rk))
                return space;

        if (rd_kafka_broker_is_held(rkb))
                rkb->rkb_round_open = rd_false;

        /* A broker that has no state for a producer accepts any sequence
         * number, so a second batch could overtake a first that fails. */
        if (rd_kafka_toppar_has_open_batch(rktp) &&
            (rd_kafka_msgq_len(&rktp->rktp_msgq) > 0 ||
             rd_kafka_msgq_len(&rktp->rktp_xmit_msgq) > 0))
                return 0;

        return rkb->rkb_round_open ? 1 : 0;
}

/**
 * @locality any thread
 */
void rd_kafka_produce_hold(rd_kafka_t *rk) {
        rd_atomic32_add(&rk->rk_hold, 1);
}

/**
 * @locality any thread
 */
void rd_kafka_produce_release(rd_kafka_t *rk) {
        rd_kafka_broker_t *rkb;

        if (rd_atomic32_sub(&rk->rk_hold, 1) > 0)
                return;

        rd_kafka_rdlock(rk);
        TAILQ_FOREACH(rkb, &rk->rk_brokers, rkb_link) {
                if (!rd_atomic32_get(&rkb->rkb_wake_after_hold))
                        continue;
                rd_atomic32_set(&rkb->rkb_wake_after_hold, 0);
                rd_kafka_q_yield(rkb->rkb_ops);
        }
        rd_kafka_rdunlock(rk);
}

/**@}*/
