#include "metrics/metric_families.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "outrider/base/clock.h"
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
     "Events acknowledged (exactly once: committed), without duplicates and dead letters",
     core_counter<&RelayCounters::acknowledged>},
    {counter, "outbox_events_produced_total", "Events handed to the sink, resent ones included",
     core_counter<&RelayCounters::events>},
    {counter, "outbox_dead_letters_total",
     "Rows that became dead letters, those of parked keys included",
     core_counter<&RelayCounters::dead_letters>},
    {counter, "outbox_followers_total", "Dead letters caused only by a parked key",
     core_counter<&RelayCounters::followers>},
    {counter, "outbox_isolations_total", "Refused batches that were resent row by row",
     core_counter<&RelayCounters::isolations>},
    {counter, "outbox_topic_faults_total", "Attempts that failed because of the topic",
     core_counter<&RelayCounters::topic_faults>},
    {counter, "outbox_produced_bytes_total", "Bytes of keys, values and headers handed to the sink",
     core_counter<&RelayCounters::bytes>},
    {counter, "outbox_transactions_total", "Transactions with events",
     core_counter<&RelayCounters::transactions>},
    {counter, "outbox_empty_transactions_total", "Transactions received without events",
     core_counter<&RelayCounters::empty_transactions>},
    {counter, "outbox_other_table_rows_total", "Rows received from other tables",
     core_counter<&RelayCounters::other_tables>},
    {counter, "outbox_events_filtered_total", "Streamed or snapshot events that the filter skipped",
     core_counter<&RelayCounters::filtered>},
    {counter, "outbox_updates_ignored_total", "Outbox updates ignored",
     core_counter<&RelayCounters::updates>},
    {counter, "outbox_deletes_ignored_total", "Outbox deletes ignored",
     core_counter<&RelayCounters::deletes>},
    {counter, "outbox_truncates_ignored_total", "Outbox truncates ignored",
     core_counter<&RelayCounters::truncates>},
    {counter, "outbox_messages_ignored_total", "Logical messages ignored",
     core_counter<&RelayCounters::messages>},
    {counter, "outbox_known_rows_total", "Replayed rows skipped as already handled",
     core_counter<&RelayCounters::known_rows>},
    {counter, "outbox_status_updates_total", "Status updates sent to the server",
     core_counter<&RelayCounters::statuses>},
    {counter, "outbox_pauses_total", "Pauses in reading, for backpressure or a waiting row",
     core_counter<&RelayCounters::pauses>},
    {counter, "outbox_source_losses_total", "Lost or failed database connections",
     core_counter<&RelayCounters::source_losses>},
    {counter, "outbox_producer_restarts_total", "Restarts of the sink or the Kafka producer",
     core_counter<&RelayCounters::sink_restarts>},
    {counter,
     "outbox_events_failed_total",
     "Rows that could not be decoded, routed or sent, except those of a parked key or waiting for "
     "their topic",
     [](S s) {
       for (const auto& [type, count] : s.meter().failed_by_type()) s.put(count, {type});
     },
     {"event_type"}},
    {counter,
     "outbox_received_records_total",
     "Outbox rows received, each counted once",
     by_table<&TableTraffic::rows>,
     {"table"}},
    {counter,
     "outbox_received_bytes_total",
     "Bytes of received outbox rows, as the plugin prints them",
     by_table<&TableTraffic::bytes>,
     {"table"}},
    {counter,
     "outbox_stage_seconds_total",
     "Time spent in the stages receive, decode and produce, estimated from one call in 16",
     stage_seconds,
     {"stage"}},
    {counter,
     "outbox_errors_total",
     "Errors by side: database (class: SQLSTATE class, or transient), the sink (its error code), "
     "row (code or reason), stop (the pipeline ended)",
     errors_by_side,
     {"side", "class"}},
    {counter,
     "outbox_reconnects_total",
     "Reconnections: stream (attempts included), control, polling, dead_letters, kafka (idle "
     "connections included)",
     reconnects_by_link,
     {"link"}},
    {gauge, "outbox_events_pending",
     "Rows received but not yet delivered or stored as dead letters. Polling: unprocessed rows in "
     "the tables, counted about every 2 s, up to 100,000",
     [](S s) { s.put(s.pipeline.pending_events()); }},
    {gauge, "outbox_in_flight_records", "Records from the oldest unacknowledged one to the newest",
     [](S s) { s.put(s.relay().tracker().span()); }},
    {gauge, "outbox_in_flight_bytes", "Memory of unacknowledged records",
     [](S s) { s.put(s.relay().tracker().in_flight_bytes()); }},
    {gauge, "outbox_in_flight_records_limit", "Records in flight at which reading pauses",
     [](S s) { s.put(s.relay().window().records_max()); }},
    {gauge, "outbox_in_flight_bytes_limit", "Bytes in flight at which reading pauses",
     [](S s) { s.put(s.relay().window().bytes_max()); }},
    {gauge, "outbox_oldest_unconfirmed_age_seconds",
     "Time since the oldest unacknowledged transaction committed. With none in flight: since the "
     "relay was last caught up, or 0 within 3 checks of the slot (at least 3 s)",
     [](S s) { s.put(unconfirmed_age(s).seconds); }},
    {gauge, "outbox_oldest_age_is_upper_bound",
     "1 while that age is an upper bound, because PostgreSQL may hold unread events",
     [](S s) { s.put(unconfirmed_age(s).upper_bound); }},
    {gauge,
     "outbox_front_record_age_seconds",
     "Age of the oldest unacknowledged record, if over 1 s. topic is dead_letters for a write to "
     "that table",
     front_age,
     {"topic", "partition"},
     1000},
    {gauge,
     "outbox_phase",
     "1 for the current phase",
     [](S s) {
       for (Phase phase : kPhases) s.put(s.relay().phase() == phase, {to_string(phase)});
     },
     {"phase"}},
    {gauge,
     "outbox_role",
     "1 for the current role: active, standby, or none while not connected",
     [](S s) {
       for (const char* role : kRoles) s.put(std::string_view(s.pipeline.role()) == role, {role});
     },
     {"role"}},
    {gauge, "outbox_pipeline_ready", "1 while the pipeline is ready",
     [](S s) { s.put(s.supervised.readiness().ready); }},
    {gauge, "outbox_pipeline_failed", "1 while a failed pipeline waits for outrider restart",
     [](S s) { s.put(s.supervised.failed()); }},
    {counter, "outbox_pipeline_restarts_total", "Restarts of the pipeline within this process",
     // Each run counts its own start; the earlier ones are carried over like any counter.
     [](S s) { s.put(s.supervised.restarts() > 0); }},
    {gauge,
     "outbox_stall_seconds",
     "Duration of a stall. side: database, the sink, checkpoints, dead_letters or relay. code: the "
     "error, such as STANDBY_WAIT, or unknown",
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
    {gauge, "outbox_table_problems", "Outbox tables that cannot be read or have other columns",
     [](S s) { s.put(s.pipeline.table_problems().size()); }},
    {gauge, "outbox_paused_by_operator", "1 while outrider pause is in force",
     [](S s) { s.put(s.relay().paused_by_operator()); }},
    {histogram, "outbox_commit_to_ack_seconds",
     "From a transaction's commit (server's clock) to its last acknowledgement",
     [](S s) { s.put(s.meter().commit_to_ack()); }},
    {histogram, "outbox_batch_duration_seconds",
     "From first send to last acknowledgement of the transactions that complete together",
     [](S s) { s.put(s.meter().batch_duration()); }},
    {gauge, "outbox_slot_seen_age_seconds", "Time since the slot's state was read",
     [](S s) { s.put_age(s.slot_seen_at); }},
    {gauge, "outbox_dead_letters_seen_age_seconds", "Time since the dead letters were counted",
     [](S s) { s.put_age(s.pipeline.letter_summary_at()); }},
    {gauge, "outbox_parked_keys", "Parked keys", [](S s) { s.put(s.relay().parked_keys()); }},
    {counter,
     "outbox_dead_letters_retried_total",
     "Retried dead letters: delivered or refused",
     [](S s) {
       s.put(s.meter().retried_delivered(), {"delivered"});
       s.put(s.meter().retried_refused(), {"refused"});
     },
     {"outcome"}},
};

const Metrics kWalMetrics = {
    {gauge, "outbox_streaming_enabled", "1 while the server streams open transactions",
     [](S s) { s.put(s.pipeline.wal()->streams_open_transactions()); }},
    {gauge, "outbox_streaming_held_bytes", "Memory for rows of open transactions",
     [](S s) { s.put(s.pipeline.wal()->open_transaction_bytes()); }},
    {counter, "outbox_streaming_suspensions_total",
     "Reconnects to read a large transaction without streaming",
     [](S s) { s.put(s.pipeline.wal()->streaming_suspensions()); }},
    {gauge, "outbox_received_lsn_bytes", "WAL position received; 0 before the first stream",
     [](S s) { s.put(s.pipeline.at_server(s.relay().tracker().received_lsn()).to_wire()); }},
    {gauge, "outbox_flushed_lsn_bytes", "WAL position durable at the broker",
     [](S s) { s.put(s.pipeline.at_server(s.relay().tracker().flushed_lsn()).to_wire()); }},
    {gauge, "outbox_confirmed_lsn_bytes", "WAL position that this process has confirmed",
     [](S s) { s.put(s.pipeline.at_server(s.relay().confirmed_lsn()).to_wire()); }},
    {gauge, "outbox_confirmed_lsn_age_seconds",
     "Time since the slot last advanced; it grows on an idle server too",
     [](S s) { s.put(to_seconds(s.now.mono - s.meter().confirmed_at())); }},
};

const Metrics kSnapshotMetrics = {
    {gauge, "outbox_snapshot_running", "1 during a snapshot",
     [](S s) { s.put(s.pipeline.snapshot()->status().state == SnapshotStatus::State::reading); }},
    {gauge, "outbox_snapshot_published_rows", "Snapshot rows acknowledged",
     [](S s) { s.put(s.pipeline.snapshot()->status().rows); }},
    {gauge, "outbox_snapshot_rows", "Rows in the snapshot; 0 if not counted",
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
    {gauge, "outbox_slot_exists", "1 if the slot exists", [](S s) { s.put(s.slot().exists); }},
    {gauge, "outbox_slot_active", "1 if a process reads the slot",
     [](S s) { s.put(s.slot().active); }},
    {gauge, "outbox_server_in_recovery", "1 if the server is a standby",
     [](S s) { s.put(s.slot().server_in_recovery); }},
    {gauge, "outbox_server_wal_end_bytes", "WAL position written, or on a standby replayed",
     slot_position<&SlotHealth::wal_end>},
    {gauge, "outbox_slot_confirmed_lsn_bytes", "The slot's confirmed_flush_lsn",
     slot_position<&SlotHealth::confirmed_lsn>},
    {gauge, "outbox_slot_restart_lsn_bytes", "The slot's restart_lsn; absent when it is lost",
     slot_position<&SlotHealth::restart_lsn>},
    {gauge, "outbox_slot_backlog_bytes", "WAL after the confirmed position, other tables' included",
     [](S s) {
       if (s.slot().confirmed_lsn.is_valid()) s.put(s.slot().backlog_bytes());
     }},
    {gauge, "outbox_slot_retained_bytes", "WAL that the slot retains",
     [](S s) {
       if (s.slot().restart_lsn.is_valid()) s.put(s.slot().retained_bytes());
     }},
    {gauge, "outbox_slot_safe_wal_bytes", "WAL left before max_slot_wal_keep_size, if that is set",
     [](S s) { s.put(s.slot().safe_wal_bytes); }},
    {gauge, "outbox_slot_catalog_xmin_age_transactions",
     "age(catalog_xmin): how far the slot holds back vacuum of the catalogs",
     [](S s) { s.put(s.slot().catalog_xmin_age); }},
    {gauge, "outbox_slot_spilled_transactions",
     "Transactions decoded on disk (PostgreSQL 14 and later)",
     [](S s) { s.put(s.slot().spilled_transactions); }},
    {gauge, "outbox_slot_spilled_bytes", "Bytes decoded on disk (PostgreSQL 14 and later)",
     [](S s) { s.put(s.slot().spilled_bytes); }},
    {gauge, "outbox_slot_large_transaction_seconds",
     "How long the server has been decoding a large transaction on disk",
     [](S s) { s.put(s.slot().large_transaction_seconds()); }},
    {gauge, "outbox_slot_decoded_transactions", "Transactions decoded (PostgreSQL 14 and later)",
     [](S s) { s.put(s.slot().decoded_transactions); }},
    {gauge,
     "outbox_slot_wal_status",
     "1 for the slot's wal_status: reserved, extended, unreserved, lost",
     slot_text<&SlotHealth::wal_status>,
     {"status"}},
    {gauge,
     "outbox_slot_invalidated",
     "1 while the slot is invalidated (PostgreSQL 16 and later)",
     slot_text<&SlotHealth::invalidation_reason>,
     {"reason"}},
};

const Metrics kSinkMetrics = {
    {counter,
     "outbox_sent_records_total",
     "Records acknowledged, with repeats, dead letters and aborted transactions, without "
     "checkpoints",
     by_topic<&DeliveryCounts::Topic::records>,
     {"topic"}},
    {counter,
     "outbox_sent_bytes_total",
     "Uncompressed bytes of acknowledged keys and values",
     by_topic<&DeliveryCounts::Topic::bytes>,
     {"topic"}},
    {histogram, "outbox_produce_latency_seconds",
     "From handing a record to the sink to its acknowledgement",
     [](S s) { s.put(s.sink().produce_latency()); }},
    {gauge,
     "outbox_sink_healthy",
     "1 while the broker answers, no destination is awaited and no write is stalled",
     [](S s) { s.put(!s.pipeline.broker_trouble(), {s.pipeline.sink_words().section}); },
     {"sink"}},
};

const Metrics kKeyedMetrics = {
    {counter, "outbox_sink_retries_total",
     "Not for Kafka: messages resent after a rejection, throttling or lost connection",
     [](S s) { s.put(s.pipeline.keyed()->retries()); }},
    {gauge, "outbox_sink_unanswered_records", "Not for Kafka: messages sent and not answered",
     [](S s) { s.put(s.pipeline.keyed()->in_flight()); }},
    {gauge, "outbox_sink_waiting_records", "Not for Kafka: messages not sent yet",
     [](S s) { s.put(s.pipeline.keyed()->waiting()); }},
};

const Metrics kKafkaMetrics = {
    {counter, "outbox_kafka_retries_total", "Requests resent",
     [](S s) { s.put(s.kafka().totals().retries); }},
    {counter, "outbox_kafka_request_timeouts_total", "Requests that timed out",
     [](S s) { s.put(s.kafka().totals().request_timeouts); }},
    {counter, "outbox_kafka_network_sent_bytes_total",
     "Bytes sent to brokers, compressed, requests included",
     [](S s) { s.put(s.kafka().totals().sent_bytes); }},
    {counter, "outbox_expired_records_total",
     "Records beyond their topic's retention or timestamp limits",
     [](S s) { s.put(s.pipeline.kafka()->expired_records()); }},
    {gauge, "outbox_kafka_producers", "Producers in use",
     [](S s) { s.put(s.pipeline.kafka()->producers()); }},
    {gauge, "outbox_kafka_healthy", "As outbox_sink_healthy, for Kafka",
     [](S s) { s.put(!s.pipeline.broker_trouble()); }},
    {gauge, "outbox_kafka_statistics_age_seconds", "Time since the Kafka client gave statistics",
     [](S s) { s.put_age(s.kafka().statistics_at()); }},
};

const Metrics kClientMetrics = {
    {gauge, "outbox_kafka_queue_records",
     "Unanswered records in the Kafka client, checkpoints included",
     [](S s) { s.put(s.kafka().statistics()->queue_records); }},
    {gauge, "outbox_kafka_queue_bytes", "Bytes of unanswered records",
     [](S s) { s.put(s.kafka().statistics()->queue_bytes); }},
    {gauge, "outbox_kafka_brokers_connected", "Connected brokers; idle ones may be missing",
     [](S s) {
       s.put(std::ranges::count_if(s.kafka().statistics()->brokers, &BrokerStatistics::up));
     }},
    {gauge,
     "outbox_kafka_broker_rtt_avg_seconds",
     "Mean round-trip time; 0 without requests",
     by_broker<&BrokerStatistics::rtt_avg_s>,
     {"broker"}},
    {gauge,
     "outbox_kafka_broker_rtt_p99_seconds",
     "99th percentile of the round-trip time",
     by_broker<&BrokerStatistics::rtt_p99_s>,
     {"broker"}},
    {gauge,
     "outbox_kafka_broker_throttle_avg_seconds",
     "Mean delay imposed by quotas",
     by_broker<&BrokerStatistics::throttle_avg_s>,
     {"broker"}},
};

bool has_client_statistics(S s) {
  return s.pipeline.kafka() != nullptr && s.kafka().statistics() &&
         s.now.mono - s.kafka().statistics_at() <= kStatisticsStale;
}

const Metrics kDeadLetterMetrics = {
    {gauge, "outbox_dead_letters_stored",
     "This slot's dead letters; absent with dead_letters.topic or on_poison: stop",
     [](S s) { s.put(s.pipeline.letter_summary()->letters); }},
    {gauge, "outbox_dead_letter_oldest_age_seconds",
     "Time since the oldest dead letter first failed",
     [](S s) {
       if (const auto& oldest = s.pipeline.letter_summary()->oldest) {
         s.put(std::max(0.0, to_seconds(s.now.wall - *oldest)));
       }
     }},
};

const Metrics kCleanupMetrics = {
    {counter, "outbox_cleanup_removed_rows_total",
     "Rows deleted, without those of whole partitions",
     [](S s) { s.put(s.pipeline.cleaner()->counts().removed_rows); }},
    {counter,
     "outbox_cleanup_partitions_total",
     "Partitions ended (dropped or detached) or made",
     [](S s) {
       s.put(s.pipeline.cleaner()->counts().ended_partitions, {"ended"});
       s.put(s.pipeline.cleaner()->counts().made_partitions, {"made"});
     },
     {"done"}},
    {gauge, "outbox_cleanup_age_seconds", "Time since the clean-up last finished all tables",
     [](S s) { s.put_age(s.pipeline.cleaner()->counts().round_ended); }},
    {gauge,
     "outbox_cleanup_blocked",
     "Causes that keep old rows; outrider status describes them",
     [](S s) {
       std::array<std::uint64_t, kCleanupReasons.size()> counts{};
       for (const CleanupObstacle& each : s.pipeline.cleaner()->obstacles()) {
         ++counts.at(static_cast<std::size_t>(each.reason));
       }
       for (std::size_t i = 0; i < counts.size(); ++i) s.put(counts[i], {kCleanupReasons[i]});
     },
     {"reason"}},
    {gauge, "outbox_cleanup_kept_rows",
     "Rows kept for good: not known to be published, without a time, or selected by no known "
     "filter",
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
