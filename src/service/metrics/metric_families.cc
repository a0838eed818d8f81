#include "service/metrics/metric_families.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/clock.h"
#include "service/pipeline/table_list_check.h"
#include "sinks/keyed/keyed_sink.h"

namespace outrider {
namespace {

using enum MetricType;
using S = const Scrape&;
using Metrics = std::vector<PipelineMetric>;

constexpr Phase kPhases[] = {Phase::starting, Phase::streaming, Phase::paused, Phase::backing_off,
                             Phase::draining, Phase::finishing, Phase::stopped};
constexpr const char* kRoles[] = {"active", "standby", "none"};

/// A record holds the front when it has done so for longer than a delivery takes.
constexpr double kFrontSeconds = 1;
/// librdkafka's statistics come every 5 s; older ones say nothing about now.
constexpr std::chrono::seconds kStatisticsStale{15};

std::string partition_of(const Pipeline& pipeline, const std::string& topic,
                         const AckTracker::Front& front) {
  if (pipeline.keyed() != nullptr) {
    return "none";
  }
  std::optional<std::int32_t> number;
  if (front.how == AckTracker::Partition::given) {
    number = static_cast<std::int32_t>(front.partition);
  } else if (front.how == AckTracker::Partition::by_key && pipeline.kafka() != nullptr) {
    number = pipeline.kafka()->partition_of(topic, front.partition);
  }
  return number ? std::to_string(*number) : "unknown";
}

template <std::uint64_t RelayCounters::*kMember>
void core_counter(S s) {
  s.put(s.relay().counters().*kMember);
}

template <std::uint64_t TableTraffic::*kMember>
void by_table(S s) {
  for (const TableTraffic& table : s.relay().traffic().tables()) {
    s.put(table.*kMember, {table.table.empty() ? "unknown" : table.table});
  }
}

template <std::uint64_t DeliveryCounts::Topic::*kMember>
void by_topic(S s) {
  for (const DeliveryCounts::Topic& topic : s.sink().topics()) {
    s.put(topic.*kMember, {topic.name});
  }
}

template <double BrokerStatistics::*kMember>
void by_broker(S s) {
  for (const BrokerStatistics& broker : s.kafka().statistics()->brokers) {
    if (broker.up) s.put(broker.*kMember, {std::to_string(broker.id)});
  }
}

template <Lsn SlotHealth::*kMember>
void slot_position(S s) {
  if ((s.slot().*kMember).is_valid()) s.put((s.slot().*kMember).to_wire());
}

template <std::string SlotHealth::*kMember>
void slot_text(S s) {
  if (!(s.slot().*kMember).empty()) s.put(1, {s.slot().*kMember});
}

UnpublishedAge::Age unconfirmed_age(S s) {
  return s.meter().age().at(s.now, s.relay().tracker().oldest_commit_time());
}

void front_age(S s) {
  const std::optional<AckTracker::Front> front = s.relay().tracker().front();
  const double age = front ? to_seconds(s.now.wall - front->commit_time) : 0;
  if (age < kFrontSeconds) {
    return;
  }
  if (front->place == AckTracker::Place::dead_letters) {
    s.put(age, {"dead_letters", "none"});
    return;
  }
  const std::string topic(s.relay().traffic().topic_name(front->topic));
  s.put(age, {topic, partition_of(s.pipeline, topic, *front)});
}

void stage_seconds(S s) {
  if (const WalSource* wal = s.pipeline.wal()) {
    s.put(wal->receive_seconds(), {"receive"});
    s.put(wal->decode_seconds(), {"decode"});
  }
  if (s.pipeline.counts() != nullptr) {
    s.put(s.sink().produce_time.seconds(), {"produce"});
  }
}

void errors_by_side(S s) {
  const auto side = [&](const char* which, const PipelineMeter::Counts& counts) {
    for (const auto& [code, count] : counts) {
      s.put(count, {which, code});
    }
  };
  side("database", s.meter().database_errors());
  side("row", s.meter().row_errors());
  side("stop", s.meter().stop_errors());
  if (s.pipeline.counts() != nullptr) {
    side(s.pipeline.sink_words().section, s.sink().errors());
  }
}

void reconnects_by_link(S s) {
  if (const WalSource* wal = s.pipeline.wal()) {
    s.put(wal->opens() > 0 ? wal->opens() - 1 : 0, {"stream"});
    s.put(wal->control_reconnects(), {"control"});
  } else if (const std::uint64_t opens = s.pipeline.polling()->opens(); opens > 0) {
    s.put(opens - 1, {"polling"});
  }
  if (const DeadLetterTable* table = s.pipeline.letter_table()) {
    s.put(table->reconnects(), {"dead_letters"});
  }
  if (s.pipeline.kafka() != nullptr) {
    s.put(s.kafka().totals().disconnects, {"kafka"});
  }
}

const Metrics kRelayMetrics = {
    {counter, "outbox_events_published_total",
     "Events whose record the broker has acknowledged (exactly once: whose Kafka transaction is "
     "committed); duplicates are not counted, and a dead letter only when a retry delivers it",
     [](S s) { s.put(s.pipeline.published_events()); }},
    {counter, "outbox_events_produced_total",
     "Events handed to the sink, including retried dead letters and those resent after a producer "
     "restart",
     [](S s) { s.put(s.pipeline.produced_events()); }},
    {counter, "outbox_dead_letters_total",
     "Rows that became dead letters, including later rows of parked keys",
     core_counter<&RelayCounters::dead_letters>},
    {counter, "outbox_followers_total",
     "Rows that became dead letters only to wait: behind a refused one, or for their receiver",
     core_counter<&RelayCounters::followers>},
    {counter, "outbox_isolations_total", "Refused batches whose rows were sent again one by one",
     core_counter<&RelayCounters::isolations>},
    {counter, "outbox_topic_faults_total", "Attempts that failed because of the topic, not the row",
     core_counter<&RelayCounters::topic_faults>},
    {counter, "outbox_produced_bytes_total", "Bytes of keys, values and headers handed to the sink",
     core_counter<&RelayCounters::bytes>},
    {counter, "outbox_transactions_total", "Transactions with at least one event",
     core_counter<&RelayCounters::transactions>},
    {counter, "outbox_empty_transactions_total",
     "Transactions that the server sent without an event",
     core_counter<&RelayCounters::empty_transactions>},
    {counter, "outbox_other_table_rows_total", "Rows received from tables that are not outboxes",
     core_counter<&RelayCounters::other_tables>},
    {counter, "outbox_events_filtered_total",
     "Events in the stream or snapshot that the filter skipped",
     core_counter<&RelayCounters::filtered>},
    {counter, "outbox_updates_ignored_total",
     "Updates received from an outbox table; only inserts are events",
     core_counter<&RelayCounters::updates>},
    {counter, "outbox_deletes_ignored_total",
     "Deletes received from an outbox table; only inserts are events",
     core_counter<&RelayCounters::deletes>},
    {counter, "outbox_truncates_ignored_total",
     "Truncates received from an outbox table; only inserts are events",
     core_counter<&RelayCounters::truncates>},
    {counter, "outbox_messages_ignored_total", "Logical messages received that are not events",
     core_counter<&RelayCounters::messages>},
    {counter, "outbox_known_rows_total",
     "Rows that the server sent again and the relay skipped as already handled",
     core_counter<&RelayCounters::known_rows>},
    {counter, "outbox_status_updates_total", "Standby status updates sent to the server",
     core_counter<&RelayCounters::statuses>},
    {counter, "outbox_pauses_total",
     "Times reading stopped because too much was in flight, or a row had to wait",
     core_counter<&RelayCounters::pauses>},
    {counter, "outbox_source_losses_total", "Times the database link was lost or could not be made",
     core_counter<&RelayCounters::source_losses>},
    {counter, "outbox_producer_restarts_total",
     "Times the sink was restarted (Kafka: its producer replaced) and records resent",
     core_counter<&RelayCounters::sink_restarts>},
    {counter,
     "outbox_events_failed_total",
     "Rows that could not be decoded, routed or sent, by event type (unknown: it could not be "
     "read); excludes rows behind a parked key and rows that wait for their topic",
     [](S s) {
       for (const auto& [type, count] : s.meter().failed_by_type()) s.put(count, {type});
     },
     {"event_type"}},
    {counter,
     "outbox_received_records_total",
     "Outbox rows received; a row that the server resends counts once",
     by_table<&TableTraffic::rows>,
     {"table"}},
    {counter,
     "outbox_received_bytes_total",
     "Bytes of the values of received outbox rows, as the output plugin prints them",
     by_table<&TableTraffic::bytes>,
     {"table"}},
    {counter,
     "outbox_stage_seconds_total",
     "Time of the loop spent on receive (taking messages from the connection), decode (output "
     "plugin's bytes to rows) and produce (handing records to the sink); an estimate from one call "
     "in 16; a rate of 1 means that the stage uses a whole core",
     stage_seconds,
     {"stage"}},
    {counter,
     "outbox_errors_total",
     "Errors by side and class. database: a connection failed; the class is the SQLSTATE's first "
     "two characters, or transient. The sink's name: the class is its error code. row: a row "
     "failed, with this code or reason. stop: the pipeline ended",
     errors_by_side,
     {"side", "class"}},
    {counter,
     "outbox_reconnects_total",
     "Reconnections by link: stream (attempts included), control, polling, dead_letters, or kafka "
     "(lost broker connections, idle ones included)",
     reconnects_by_link,
     {"link"}},
    {gauge, "outbox_events_pending",
     "Rows received from the server whose record or dead letter is not durable yet; for rows not "
     "yet received see outbox_slot_backlog_bytes. With polling: the rows in the tables that are "
     "neither processed nor dead, counted about every 2 s and up to 100,000",
     [](S s) { s.put(s.pipeline.pending_events()); }},
    {gauge, "outbox_in_flight_records",
     "Records from the oldest unacknowledged one to the newest, including acknowledged ones "
     "between them",
     [](S s) { s.put(s.relay().tracker().span()); }},
    {gauge, "outbox_in_flight_bytes", "Memory counted for records not yet acknowledged",
     [](S s) { s.put(s.relay().tracker().in_flight_bytes()); }},
    {gauge, "outbox_in_flight_records_limit", "Records in flight at which reading pauses",
     [](S s) { s.put(s.relay().window().records_max()); }},
    {gauge, "outbox_in_flight_bytes_limit", "Bytes in flight at which reading pauses",
     [](S s) { s.put(s.relay().window().bytes_max()); }},
    {gauge, "outbox_oldest_unconfirmed_age_seconds",
     "Time since the commit of the oldest unacknowledged transaction (the server's clock against "
     "the relay's). With none in flight: the time since the relay was last caught up, or started; "
     "0 while that is within 3 checks of the slot (at least 3 s). See "
     "outbox_oldest_age_is_upper_bound",
     [](S s) { s.put(unconfirmed_age(s).seconds); }},
    {gauge, "outbox_oldest_age_is_upper_bound",
     "1 while outbox_oldest_unconfirmed_age_seconds is an upper bound: nothing is in flight, but "
     "PostgreSQL may hold unread events (paused, disconnected, hung, standby)",
     [](S s) { s.put(unconfirmed_age(s).upper_bound); }},
    {gauge,
     "outbox_front_record_age_seconds",
     "Time since the commit of the oldest unacknowledged record, if over 1 s; nothing later is "
     "confirmed. partition is unknown if the key does not determine it; topic is dead_letters for "
     "a write to that table",
     front_age,
     {"topic", "partition"},
     1000},
    {gauge,
     "outbox_phase",
     "1 for the phase the relay is in, 0 for the others",
     [](S s) {
       for (Phase phase : kPhases) s.put(s.relay().phase() == phase, {to_string(phase)});
     },
     {"phase"}},
    {gauge,
     "outbox_role",
     "1 for the role: active (has the slot and streams), standby (another process has the slot), "
     "none (no link, or connecting); 0 for the others",
     [](S s) {
       for (const char* role : kRoles) s.put(std::string_view(s.pipeline.role()) == role, {role});
     },
     {"role"}},
    {gauge, "outbox_pair_disagrees",
     "1 while this relay's tables, filter, route or destination differ from those of the relay "
     "that holds the slot, or of another that polls its tables",
     [](S s) { s.put(!s.pipeline.differences().empty()); }},
    {gauge, "outbox_pipeline_ready", "1 while /readyz calls the pipeline ready",
     [](S s) { s.put(s.supervised.readiness().ready); }},
    {gauge, "outbox_pipeline_failed",
     "1 while the pipeline is stopped by an error and waits for outrider restart",
     [](S s) { s.put(s.supervised.has_lasting_failure()); }},
    {counter, "outbox_pipeline_restarts_total",
     "Times the pipeline was restarted within this process, by command or by itself",
     // Each run counts its own start; the earlier ones are carried over like any counter.
     [](S s) { s.put(s.supervised.restarts() > 0); }},
    {gauge,
     "outbox_stall_seconds",
     "Time for which the oldest pending write has had no acknowledgement, or PostgreSQL has made "
     "no progress; only past limits.stall_timeout_ms. side: database, the sink's section, "
     "checkpoints, dead_letters or relay. code: the error's name, such as NOT_ENOUGH_REPLICAS or "
     "STANDBY_WAIT, or unknown",
     [](S s) {
       if (const std::optional<Stall> stall = s.pipeline.stall()) {
         s.put(stall->duration.count(), {s.pipeline.observer().name_of(stall->why.side),
                                         stall->why.code.empty() ? "unknown" : stall->why.code});
       }
     },
     {"side", "code"}},
    {gauge,
     "outbox_gaps",
     "Open gaps, in which events are missing or may be (kind: missing, possible). Only the relay "
     "that holds the slot counts them",
     [](S s) {
       const GapBook* book = s.pipeline.gaps();
       for (const Gap::Kind kind : {Gap::Kind::possible, Gap::Kind::missing}) {
         s.put(book != nullptr ? std::ranges::count(book->gaps(), kind, &Gap::kind) : 0,
               {to_string(kind)});
       }
     },
     {"kind"}},
    {gauge, "outbox_table_problems",
     "Outbox tables that cannot be read, have other columns or have lost a polling index, and "
     "patterns while no table matches any; outrider status names them",
     [](S s) { s.put(count_alarming(s.pipeline.table_problems(), s.pipeline.config())); }},
    {gauge, "outbox_paused_by_operator", "1 while outrider pause is in force",
     [](S s) { s.put(s.relay().paused_by_operator()); }},
    {histogram, "outbox_commit_to_ack_seconds",
     "From a transaction's commit to the acknowledgement of its last record, by the server's and "
     "the relay's clocks; one sample per transaction with events",
     [](S s) { s.put(s.meter().commit_to_ack()); }},
    {histogram, "outbox_batch_duration_seconds",
     "Time from sending a batch's first record to its last acknowledgement. A batch is the "
     "transactions that complete in one turn of the event loop (exactly once: in one Kafka "
     "transaction)",
     [](S s) { s.put(s.meter().batch_duration()); }},
    {gauge, "outbox_slot_seen_age_seconds",
     "Time since the slot's state was last read; still reported while the other slot metrics are "
     "absent",
     [](S s) { s.put_age(s.slot_seen_at); }},
    {gauge, "outbox_dead_letters_seen_age_seconds", "Time since the dead letters were last counted",
     [](S s) { s.put_age(s.pipeline.letter_summary_at()); }},
    {gauge, "outbox_parked_keys",
     "Keys whose later rows wait behind a dead letter; with Kafka a key counts once for each topic",
     [](S s) { s.put(s.relay().parked_keys()); }},
    {counter,
     "outbox_dead_letters_retried_total",
     "Dead letters sent again, by outcome: delivered, refused",
     [](S s) {
       s.put(s.meter().retried_delivered(), {"delivered"});
       s.put(s.meter().retried_refused(), {"refused"});
     },
     {"outcome"}},
};

const Metrics kWalMetrics = {
    {gauge, "outbox_streaming_enabled",
     "1 if the server streams open transactions to the relay now, 0 if it would spill them",
     [](S s) { s.put(s.pipeline.wal()->streams_open_transactions()); }},
    {gauge, "outbox_streaming_held_bytes",
     "Memory that holds rows of open transactions, at most source.streaming_bytes_max",
     [](S s) { s.put(s.pipeline.wal()->open_transaction_bytes()); }},
    {counter, "outbox_streaming_suspensions_total",
     "Times that the relay reconnected to read a large transaction without streaming",
     [](S s) { s.put(s.pipeline.wal()->streaming_suspensions()); }},
    {gauge, "outbox_received_lsn_bytes",
     "WAL position up to which everything was received; 0 before the first stream",
     [](S s) { s.put(s.pipeline.at_server(s.relay().tracker().received_lsn()).to_wire()); }},
    {gauge, "outbox_flushed_lsn_bytes",
     "WAL position up to which everything is durable at the broker; 0 before the first stream",
     [](S s) { s.put(s.pipeline.at_server(s.relay().tracker().flushed_lsn()).to_wire()); }},
    {gauge, "outbox_confirmed_lsn_bytes",
     "WAL position last confirmed to the server by this process; 0 before the first stream",
     [](S s) { s.put(s.pipeline.at_server(s.relay().confirmed_lsn()).to_wire()); }},
    {gauge, "outbox_confirmed_lsn_age_seconds",
     "Time since any relay last advanced the slot. It also grows on a server that writes nothing, "
     "so read it together with outbox_slot_backlog_bytes",
     [](S s) { s.put(to_seconds(s.now.mono - s.meter().confirmed_at())); }},
};

const Metrics kSnapshotMetrics = {
    {gauge, "outbox_snapshot_running",
     "1 while rows that are older than the slot are published; only with source.snapshot",
     [](S s) { s.put(s.pipeline.snapshot()->status().state == SnapshotStatus::State::reading); }},
    {gauge, "outbox_snapshot_published_rows", "Snapshot rows that the broker has acknowledged",
     [](S s) { s.put(s.pipeline.snapshot()->status().rows); }},
    {gauge, "outbox_snapshot_rows", "Total rows of the snapshot; 0 if they were not counted",
     [](S s) { s.put(s.pipeline.snapshot()->status().total.value_or(0)); }},
};

const Metrics kRecoveryMetrics = {
    {gauge, "outbox_recovery_running", "1 while missed rows are sent from the table",
     [](S s) { s.put(s.pipeline.recovery()->is_running()); }},
    {counter, "outbox_recoveries_total", "Finished recoveries of a lost slot or of missed rows",
     [](S s) { s.put(s.pipeline.recovery()->status().finished); }},
    {counter, "outbox_recovered_rows_total", "Rows that recoveries have sent from the table",
     [](S s) { s.put(s.pipeline.recovery()->status().all_rows); }},
};

const Metrics kSlotMetrics = {
    {gauge, "outbox_slot_exists", "1 if the server has the slot, 0 if not",
     [](S s) { s.put(s.slot().exists); }},
    {gauge, "outbox_slot_active", "1 if a process reads from the slot, 0 if not",
     [](S s) { s.put(s.slot().active); }},
    {gauge, "outbox_server_in_recovery", "1 if the PostgreSQL server is a standby",
     [](S s) { s.put(s.slot().server_in_recovery); }},
    {gauge, "outbox_server_wal_end_bytes",
     "WAL position up to which the server has written (a standby: has replayed)",
     slot_position<&SlotHealth::wal_end>},
    {gauge, "outbox_slot_confirmed_lsn_bytes",
     "confirmed_flush_lsn: WAL position confirmed to the slot",
     slot_position<&SlotHealth::confirmed_lsn>},
    {gauge, "outbox_slot_restart_lsn_bytes",
     "restart_lsn: WAL position from which the slot keeps WAL; none when it is lost",
     slot_position<&SlotHealth::restart_lsn>},
    {gauge, "outbox_slot_backlog_bytes",
     "WAL from the slot's confirmed position to the end: it may hold unpublished rows, and "
     "includes other tables' WAL",
     [](S s) {
       if (s.slot().confirmed_lsn.is_valid()) s.put(s.slot().backlog_bytes());
     }},
    {gauge, "outbox_slot_retained_bytes", "WAL that the server keeps because of the slot",
     [](S s) {
       if (s.slot().restart_lsn.is_valid()) s.put(s.slot().retained_bytes());
     }},
    {gauge, "outbox_slot_safe_wal_bytes",
     "safe_wal_size: WAL that can be written before the slot risks being invalidated; only with "
     "max_slot_wal_keep_size set, 0 once it is past",
     [](S s) { s.put(s.slot().safe_wal_bytes); }},
    {gauge, "outbox_slot_catalog_xmin_age_transactions",
     "age(catalog_xmin): transactions since the oldest whose catalog rows the slot keeps from "
     "being vacuumed",
     [](S s) { s.put(s.slot().catalog_xmin_age); }},
    {gauge, "outbox_slot_spilled_transactions",
     "Transactions that the server decoded on disk, since its statistics were reset (PostgreSQL 14 "
     "and later)",
     [](S s) { s.put(s.slot().spilled_transactions); }},
    {gauge, "outbox_slot_spilled_bytes",
     "Bytes of transactions that the server decoded on disk (PostgreSQL 14 and later)",
     [](S s) { s.put(s.slot().spilled_bytes); }},
    {gauge, "outbox_slot_large_transaction_seconds",
     "How long the server has been decoding a large transaction on disk, which holds up later "
     "events; 0 if it is not",
     [](S s) { s.put(s.slot().large_transaction_seconds()); }},
    {gauge, "outbox_slot_decoded_transactions",
     "Transactions that the server decoded for the slot, since its statistics were reset "
     "(PostgreSQL 14 and later)",
     [](S s) { s.put(s.slot().decoded_transactions); }},
    {gauge,
     "outbox_slot_wal_status",
     "1 for the slot's wal_status: reserved, extended, unreserved, lost",
     slot_text<&SlotHealth::wal_status>,
     {"status"}},
    {gauge,
     "outbox_slot_invalidated",
     "1 while the slot is invalidated, with the server's reason (PostgreSQL 17 and later; 16 "
     "reports only conflicting)",
     slot_text<&SlotHealth::invalidation_reason>,
     {"reason"}},
};

const Metrics kSinkMetrics = {
    {counter,
     "outbox_sent_records_total",
     "Records that a broker has acknowledged, by topic: repeats and dead letters included (exactly "
     "once: those of transactions that were aborted later, too), checkpoints excluded",
     by_topic<&DeliveryCounts::Topic::records>,
     {"topic"}},
    {counter,
     "outbox_sent_bytes_total",
     "Bytes of acknowledged records' keys and values, uncompressed",
     by_topic<&DeliveryCounts::Topic::bytes>,
     {"topic"}},
    {histogram, "outbox_produce_latency_seconds",
     "From the hand-over of a record to the sink to the broker's acknowledgement; one sample per "
     "record",
     [](S s) { s.put(s.sink().produce_latency()); }},
    {gauge,
     "outbox_sink_healthy",
     "1 while the broker answers, no destination is waited for and no write to it is stalled. "
     "sink: the name of its section",
     [](S s) { s.put(!s.pipeline.broker_trouble(), {s.pipeline.sink_words().section}); },
     {"sink"}},
};

const Metrics kKeyedMetrics = {
    {counter, "outbox_sink_retries_total",
     "Not for Kafka: messages sent again after a rejection, throttling or a lost connection",
     [](S s) { s.put(s.pipeline.keyed()->retries()); }},
    {gauge, "outbox_sink_unanswered_records",
     "Not for Kafka: messages sent and not answered yet; each key has at most one, or one webhook "
     "batch",
     [](S s) { s.put(s.pipeline.keyed()->in_flight()); }},
    {gauge, "outbox_sink_waiting_records",
     "Not for Kafka: messages not sent yet. Many of these beside few unanswered ones indicate a "
     "hot key",
     [](S s) { s.put(s.pipeline.keyed()->waiting()); }},
};

const Metrics kKafkaMetrics = {
    {counter, "outbox_kafka_retries_total", "Requests that the Kafka client sent again",
     [](S s) { s.put(s.kafka().totals().retries); }},
    {counter, "outbox_kafka_request_timeouts_total", "Requests that no broker answered in time",
     [](S s) { s.put(s.kafka().totals().request_timeouts); }},
    {counter, "outbox_kafka_network_sent_bytes_total",
     "Bytes sent to brokers, compressed, requests included",
     [](S s) { s.put(s.kafka().totals().sent_bytes); }},
    {counter, "outbox_expired_records_total",
     "Records whose timestamp is near or beyond their topic's retention or timestamp limits",
     [](S s) { s.put(s.pipeline.kafka()->expired_records()); }},
    {gauge, "outbox_kafka_producers", "Kafka producers in use; more than one while requests queue",
     [](S s) { s.put(s.pipeline.kafka()->producers()); }},
    {gauge, "outbox_kafka_healthy",
     "1 while a broker answers, no topic is waited for and no write to Kafka is stalled",
     [](S s) { s.put(!s.pipeline.broker_trouble()); }},
    {gauge, "outbox_kafka_statistics_age_seconds",
     "Time since the Kafka client last gave its statistics",
     [](S s) { s.put_age(s.kafka().statistics_at()); }},
};

const Metrics kClientMetrics = {
    {gauge, "outbox_kafka_queue_records",
     "Records in the Kafka client that wait or have no answer yet, checkpoints included",
     [](S s) { s.put(s.kafka().statistics()->queue_records); }},
    {gauge, "outbox_kafka_queue_bytes",
     "Bytes of the records in the Kafka client that wait or have no answer yet",
     [](S s) { s.put(s.kafka().statistics()->queue_bytes); }},
    {gauge, "outbox_kafka_brokers_connected", "Brokers with a connection; idle ones may have none",
     [](S s) {
       s.put(std::ranges::count_if(s.kafka().statistics()->brokers, &BrokerStatistics::up));
     }},
    {gauge,
     "outbox_kafka_broker_rtt_avg_seconds",
     "Mean round-trip time of requests to the broker in the last statistics interval; 0 without "
     "requests",
     by_broker<&BrokerStatistics::rtt_avg_s>,
     {"broker"}},
    {gauge,
     "outbox_kafka_broker_rtt_p99_seconds",
     "99th percentile of the round-trip time of requests to the broker",
     by_broker<&BrokerStatistics::rtt_p99_s>,
     {"broker"}},
    {gauge,
     "outbox_kafka_broker_throttle_avg_seconds",
     "Mean delay that the broker's quotas asked for",
     by_broker<&BrokerStatistics::throttle_avg_s>,
     {"broker"}},
};

bool has_client_statistics(S s) {
  return s.pipeline.kafka() != nullptr && s.kafka().statistics() &&
         s.now.mono - s.kafka().statistics_at() <= kStatisticsStale;
}

const Metrics kDeadLetterMetrics = {
    {gauge, "outbox_dead_letters_stored",
     "Dead letters of this slot in the table; absent while it cannot be read, "
     "with dead_letters.topic, or with on_poison: stop",
     [](S s) { s.put(s.pipeline.letter_summary()->letters); }},
    {gauge, "outbox_dead_letter_oldest_age_seconds",
     "Time since the first failure of the oldest dead letter; absent when there is none",
     [](S s) {
       if (const auto& oldest = s.pipeline.letter_summary()->oldest) {
         s.put(std::max(0.0, to_seconds(s.now.wall - *oldest)));
       }
     }},
};

const Metrics kParkedEventMetrics = {
    {gauge, "outbox_parked_events",
     "Events that were never refused, and wait in the dead-letter table because their key is "
     "parked; absent on a standby",
     [](S s) { s.put(s.pipeline.letter_summary()->waiting); }},
    {gauge, "outbox_parked_event_oldest_age_seconds",
     "Time for which the oldest of those events has waited; absent when there is none",
     [](S s) {
       if (const auto& since = s.pipeline.letter_summary()->waiting_since) {
         s.put(std::max(0.0, to_seconds(s.now.wall - *since)));
       }
     }},
};

/// A standby does not hear of a release, so its count may be minutes old.
bool counts_parked_events(S s) {
  return s.pipeline.letter_summary() != nullptr && s.pipeline.active_relay().empty();
}

const Metrics kCleanupMetrics = {
    {counter, "outbox_cleanup_removed_rows_total",
     "Published rows deleted from the outbox tables; excludes rows of dropped or detached "
     "partitions",
     [](S s) { s.put(s.pipeline.cleaner()->counts().removed_rows); }},
    {counter,
     "outbox_cleanup_partitions_total",
     "Partitions of the outbox tables by what was done: ended (dropped or detached), made",
     [](S s) {
       s.put(s.pipeline.cleaner()->counts().ended_partitions, {"ended"});
       s.put(s.pipeline.cleaner()->counts().made_partitions, {"made"});
     },
     {"done"}},
    {gauge, "outbox_cleanup_age_seconds",
     "Time since the clean-up last finished all tables; absent until then, and without "
     "cleanup.retention_ms",
     [](S s) { s.put_age(s.pipeline.cleaner()->counts().round_ended); }},
    {gauge,
     "outbox_cleanup_blocked",
     "Causes for which the clean-up leaves old rows, by reason: error, relay_behind, "
     "open_transaction, lock, trigger, not_known_published, no_time, future_time, "
     "other_slot, unselected; outrider status describes them",
     [](S s) {
       std::array<std::uint64_t, kCleanupReasons.size()> counts{};
       for (const CleanupObstacle& each : s.pipeline.cleaner()->obstacles()) {
         ++counts.at(static_cast<std::size_t>(each.reason));
       }
       for (std::size_t i = 0; i < counts.size(); ++i) s.put(counts[i], {kCleanupReasons[i]});
     },
     {"reason"}},
    {gauge, "outbox_cleanup_kept_rows",
     "Old rows that the clean-up keeps because they are not known to be published, have no time, "
     "or are selected by no known filter",
     [](S s) {
       std::int64_t rows = 0;
       for (const CleanupObstacle& each : s.pipeline.cleaner()->obstacles()) rows += each.rows;
       s.put(rows);
     }},
};

}  // namespace

const std::vector<MetricGroup>& pipeline_metric_groups() {
  static const std::vector<MetricGroup> groups = {
      {[](S) { return true; }, kRelayMetrics},
      {[](S s) { return s.pipeline.wal() != nullptr; }, kWalMetrics},
      {[](S s) { return s.pipeline.snapshot() != nullptr; }, kSnapshotMetrics},
      {[](S s) { return s.pipeline.recovery() != nullptr; }, kRecoveryMetrics},
      {[](S s) { return s.pipeline.slot_health().has_value(); }, kSlotMetrics},
      {[](S s) { return s.pipeline.counts() != nullptr; }, kSinkMetrics},
      {[](S s) { return s.pipeline.keyed() != nullptr; }, kKeyedMetrics},
      {[](S s) { return s.pipeline.kafka() != nullptr; }, kKafkaMetrics},
      {has_client_statistics, kClientMetrics},
      {[](S s) { return s.pipeline.letter_summary() != nullptr; }, kDeadLetterMetrics},
      {counts_parked_events, kParkedEventMetrics},
      {[](S s) { return s.pipeline.cleaner() != nullptr; }, kCleanupMetrics},
  };
  return groups;
}

void Scrape::put_number(double value, Labels labels) const {
  labels.insert(labels.begin(), pipeline.name());
  family.set(labels, value);
}

void Scrape::put(const LatencyCounts& latencies) const {
  family.set({pipeline.name()}, latencies.counts(), latencies.sum());
}

void Scrape::put_age(MonoTime since) const {
  if (since != MonoTime{}) put(to_seconds(now.mono - since));
}

}  // namespace outrider
