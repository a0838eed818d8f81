#include "service/admin/status_health.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <string_view>

#include "postgres/peers/slot_inquiry.h"
#include "postgres/replication/empty_transactions.h"
#include "service/admin/health_words.h"
#include "service/admin/letter_jobs.h"
#include "sinks/keyed/keyed_sink.h"

namespace outrider {
namespace {

constexpr double kMicrosecondsPerSecond = 1e6;
/// librdkafka's statistics come every 5 s; older ones say nothing about now.
constexpr std::chrono::seconds kStatisticsStale{15};

std::int64_t milliseconds_since(MonoTime then, Now now) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(now.mono - then).count();
}

std::uint64_t whole(double value) { return static_cast<std::uint64_t>(std::llround(value)); }

void number_or_null(JsonWriter& json, const char* name, const std::optional<std::uint64_t>& value) {
  json.name(name);
  value ? json.number(*value) : json.null();
}

void whole_or_null(JsonWriter& json, const char* name, const std::optional<double>& value) {
  number_or_null(json, name, value ? std::optional(whole(*value)) : std::nullopt);
}

void lsn_or_null(JsonWriter& json, const char* name, Lsn lsn) {
  json.name(name);
  lsn.is_valid() ? json.text(lsn.to_string()) : json.null();
}

void append_counts(JsonWriter& json, const char* name, const LatencyCounts& latency) {
  json.name(name).open_object().name("counts").open_array();
  for (std::uint64_t count : latency.counts()) {
    json.number(count);
  }
  json.close_array().name("sum_us").number(whole(latency.sum() * kMicrosecondsPerSecond));
  json.close_object();
}

std::optional<StreamHold> stream_hold(const Pipeline& pipeline, bool is_ready) {
  if (pipeline.relay().paused_by_operator()) return StreamHold::paused;
  if (!is_ready) return StreamHold::not_ready;
  if (std::string_view(pipeline.role()) == "standby") return std::nullopt;
  if (pipeline.recovery() != nullptr && pipeline.recovery()->is_running()) {
    return StreamHold::recovery;
  }
  if (pipeline.snapshot() != nullptr &&
      pipeline.snapshot()->status().state == SnapshotStatus::State::reading) {
    return StreamHold::snapshot;
  }
  return pipeline.waiting_key() ? std::optional(StreamHold::waiting_key) : std::nullopt;
}

/// The server is asked about the slot only at intervals, so its last answer can be older than the
/// stream. A relay that streams knows better whether it is connected and reads the slot.
std::vector<HealthVerdict> own_slot_verdicts(const Pipeline& pipeline) {
  if (pipeline.wal() == nullptr) {
    return {{Concern::good, "this relay polls the table and reads no slot"}};
  }
  if (pipeline.observer().has_unjudged_loss()) {
    return {{Concern::unknown, "lost; what it has missed is not known yet"}};
  }
  std::optional<SlotHealth> health = pipeline.slot_health();
  if (std::string_view(pipeline.role()) == "active") {
    if (!health) return {{Concern::unknown, "not known: PostgreSQL has not reported on it"}};
    health->active = true;
  }
  return slot_verdicts(health);
}

}  // namespace

void append_slot_health(JsonWriter& json, const Pipeline& pipeline, Now now) {
  const std::optional<SlotHealth>& health = pipeline.slot_health();
  json.name("slot_health");
  if (health) {
    json.open_object();
    json.name("seen_age_ms").number(milliseconds_since(health->seen_at, now));
    json.name("exists").boolean(health->exists).name("active").boolean(health->active);
    json.name("server_in_recovery").boolean(health->server_in_recovery);
    lsn_or_null(json, "wal_end_lsn", health->wal_end);
    lsn_or_null(json, "confirmed_lsn", health->confirmed_lsn);
    lsn_or_null(json, "restart_lsn", health->restart_lsn);
    json.name("wal_status").text(health->wal_status);
    json.name("backlog_bytes").number(health->backlog_bytes());
    json.name("retained_bytes").number(health->retained_bytes());
    number_or_null(json, "safe_wal_bytes", health->safe_wal_bytes);
    number_or_null(json, "catalog_xmin_age", health->catalog_xmin_age);
    number_or_null(json, "spilled_transactions", health->spilled_transactions);
    number_or_null(json, "spilled_bytes", health->spilled_bytes);
    number_or_null(json, "decoded_transactions", health->decoded_transactions);
    json.name("large_transaction_ms").number(whole(health->large_transaction_seconds() * 1e3));
    json.name("invalidation_reason").text(health->invalidation_reason);
    json.close_object();
  } else {
    json.null();
  }
  const WalOnlyRisk risk =
      pipeline.wal() != nullptr ? pipeline.wal()->wal_only_risk() : WalOnlyRisk();
  json.name("only_in_wal").open_object().name("messages").boolean(risk.has_messages);
  json.name("table").text(risk.deleting_table).close_object();
  json.name("slot_verdicts").open_array();
  std::vector<HealthVerdict> verdicts = own_slot_verdicts(pipeline);
  if (health && risk.applies()) {
    verdicts.push_back({risk.is_unprotected() ? Concern::watch : Concern::good, risk.words()});
  }
  if (pipeline.wal() != nullptr) {
    for (const auto& [address, unread] : pipeline.wal()->unread_slots()) {
      verdicts.push_back({Concern::watch, unread.message + "; " + unread.hint});
    }
  }
  if (const std::vector<std::string> differences = pipeline.differences(); !differences.empty()) {
    const Error warning = disagreement_warning(differences);
    verdicts.push_back({Concern::act, warning.message + "; " + warning.hint});
  }
  if (const auto age = pipeline.snapshot_age(now);
      age && age->count() >= pipeline.config().limits.stall_timeout_ms) {
    verdicts.push_back(open_snapshot_verdict(to_seconds(*age)));
  }
  std::ranges::stable_sort(verdicts, std::greater(), &HealthVerdict::concern);
  for (const HealthVerdict& verdict : verdicts) {
    json.open_object().name("concern").text(to_string(verdict.concern));
    json.name("text").text(verdict.text).close_object();
  }
  json.close_array();
}

void append_companions(JsonWriter& json, const Pipeline& pipeline) {
  const bool holds_slot =
      pipeline.wal() != nullptr && std::string_view(pipeline.role()) == "active";
  const std::optional<bool> has_standby =
      holds_slot ? pipeline.wal()->peers().has_standby() : std::nullopt;
  json.name("has_standby");
  has_standby ? json.boolean(*has_standby) : json.null();
  const std::int64_t retention_ms = pipeline.config().cleanup.retention_ms;
  json.name("cleanup").open_object().name("enabled").boolean(retention_ms > 0);
  json.name("retention_ms").number(retention_ms).close_object();
}

void append_connections(JsonWriter& json, const Pipeline& pipeline) {
  const std::optional<ConnectionShare::Count>& count =
      pipeline.wal() != nullptr ? pipeline.wal()->connection_share().count()
                                : pipeline.polling()->connection_share().count();
  json.name("connections");
  if (!count || pipeline.released() || pipeline.source_trouble()) {
    json.null();
    return;
  }
  const Trouble warning = count->warning();
  json.open_object().name("of_relays").number(count->of_relays);
  json.name("usable").number(count->usable);
  json.name("message").text(warning ? warning->message : std::string());
  json.name("hint").text(warning ? warning->hint : std::string()).close_object();
}

void append_recent_transactions(JsonWriter& json, const Pipeline& pipeline, Now now) {
  json.name("recent_transactions");
  if (pipeline.wal() == nullptr || std::string_view(pipeline.role()) != "active") {
    json.null();
    return;
  }
  const TransactionCounts counts =
      pipeline.meter().recent_transactions().counts(pipeline.relay().counters(), now.mono);
  const StartPlan& plan = pipeline.wal()->plan();
  const Trouble notice = plan.plugin == Plugin::wal2json
                             ? empty_transactions_notice(counts, plan.server_version_num)
                             : std::nullopt;
  json.open_object().name("without_event").number(counts.without_event);
  json.name("with_event").number(counts.with_event).name("seconds").number(counts.seconds);
  json.name("message").text(notice ? notice->message : std::string());
  json.name("hint").text(notice ? notice->hint : std::string()).close_object();
}

void append_catch_up(JsonWriter& json, const Pipeline& pipeline, bool is_ready, Now now) {
  CatchUp::View view = pipeline.meter().catch_up().view();
  HealthVerdict verdict = catch_up_verdict(view);
  if (const PollingSource* polling = pipeline.polling()) {
    view.state = polling->caught_up() ? CatchUp::State::caught_up : CatchUp::State::catching_up;
    verdict = {Concern::good, polling->caught_up() ? "caught up" : "publishing the waiting rows"};
    if (polling->caught_up() && polling->tables().has_refused()) {
      verdict.text += ", except for refused rows and any that wait behind them";
    }
    if (polling->stands_by()) verdict = {Concern::good, "standing by while the slot exists"};
  }
  const std::optional<StreamHold> hold = stream_hold(pipeline, is_ready);
  if (hold && view.state != CatchUp::State::unknown) {
    verdict = hold_verdict(*hold, pipeline.wal() != nullptr ? view.bytes_left : 0);
    view.seconds_left.reset();
  }
  const bool known = view.state != CatchUp::State::unknown && pipeline.wal() != nullptr;
  json.name("catch_up").open_object().name("state").text(to_string(view.state));
  json.name("concern").text(to_string(verdict.concern)).name("text").text(verdict.text);
  number_or_null(json, "bytes_left", known ? std::optional(view.bytes_left) : std::nullopt);
  whole_or_null(json, "bytes_per_s", view.bytes_per_s);
  whole_or_null(json, "server_bytes_per_s", view.server_bytes_per_s);
  whole_or_null(json, "seconds_left", view.seconds_left);
  json.close_object();
  const UnpublishedAge::Age age =
      pipeline.meter().age().at(now, pipeline.relay().tracker().oldest_commit_time());
  json.name("unpublished_age").open_object().name("ms").number(whole(age.seconds * 1e3));
  json.name("upper_bound").boolean(age.upper_bound).close_object();
}

void append_limits(JsonWriter& json, const Pipeline& pipeline) {
  const FlowWindow& window = pipeline.relay().window();
  json.name("limits").open_object();
  json.name("in_flight_records_max").number(window.records_max());
  json.name("in_flight_bytes_max").number(window.bytes_max()).close_object();
  json.name("pending_records").number(pipeline.pending_events());
}

void append_latency(JsonWriter& json, const Pipeline& pipeline) {
  json.name("latency").open_object().name("bounds_us").open_array();
  for (double bound : LatencyCounts::kBounds) {
    json.number(whole(bound * kMicrosecondsPerSecond));
  }
  json.close_array();
  append_counts(json, "commit_to_ack", pipeline.meter().commit_to_ack());
  if (pipeline.counts() != nullptr) {
    append_counts(json, "produce", pipeline.counts()->produce_latency());
  }
  json.close_object();
}

namespace {

void append_kafka(JsonWriter& json, const Pipeline& pipeline, Now now) {
  const KafkaProducerSink* kafka = pipeline.kafka();
  json.name("kafka");
  if (kafka == nullptr) {
    json.null();
    return;
  }
  const SinkStats& stats = kafka->stats();
  const auto& statistics = stats.statistics();
  const bool fresh = statistics && now.mono - stats.statistics_at() <= kStatisticsStale;
  const auto known = [fresh](std::uint64_t value) {
    return fresh ? std::optional(value) : std::nullopt;
  };
  json.open_object().name("healthy").boolean(!pipeline.broker_trouble());
  number_or_null(json, "queue_records", known(statistics ? statistics->queue_records : 0));
  number_or_null(json, "queue_bytes", known(statistics ? statistics->queue_bytes : 0));
  json.name("brokers").open_array();
  for (const BrokerStatistics& broker :
       fresh ? statistics->brokers : std::vector<BrokerStatistics>()) {
    json.open_object().name("id").number(broker.id).name("connected").boolean(broker.up);
    json.name("rtt_p99_us").number(whole(broker.rtt_p99_s * kMicrosecondsPerSecond));
    json.close_object();
  }
  json.close_array().close_object();
}

void append_keyed(JsonWriter& json, const Pipeline& pipeline) {
  const KeyedSink* keyed = pipeline.keyed();
  json.name("keyed");
  if (keyed == nullptr) {
    json.null();
    return;
  }
  json.open_object().name("unanswered_records").number(std::uint64_t{keyed->in_flight()});
  json.name("waiting_records").number(std::uint64_t{keyed->waiting()});
  json.name("retries").number(std::uint64_t{keyed->retries()}).close_object();
}

}  // namespace

void append_sink(JsonWriter& json, const Pipeline& pipeline, Now now) {
  json.name("sink").text(pipeline.sink_words().section);
  append_kafka(json, pipeline, now);
  append_keyed(json, pipeline);
  json.name("topics").open_array();
  if (const DeliveryCounts* counts = pipeline.counts()) {
    for (const DeliveryCounts::Topic& topic : counts->topics()) {
      json.open_object().name("name").text(topic.name);
      json.name("records").number(topic.records).name("bytes").number(topic.bytes).close_object();
    }
  }
  json.close_array();
}

void append_recent_errors(JsonWriter& json, const Pipeline& pipeline) {
  json.name("recent_errors").open_array();
  for (const RecentTroubles::Trouble& each : pipeline.observer().recent().errors()) {
    json.open_object().name("last_at").text(time_text(each.last));
    json.name("first_at").text(time_text(each.first)).name("count").number(each.count);
    json.name("side").text(each.side).name("code").text(each.code);
    json.name("message").text(each.message).name("hint").text(each.hint);
    json.name("events_may_be_missing").boolean(each.events_may_be_missing).close_object();
  }
  json.close_array();
}

void append_letter_summary(JsonWriter& json, const Pipeline& pipeline, Now now) {
  const LetterSummary* summary = pipeline.letter_summary();
  std::optional<double> age;
  if (summary != nullptr && summary->oldest) {
    age = std::max(0.0, to_seconds(now.wall - *summary->oldest));
  }
  number_or_null(json, "in_table",
                 summary != nullptr ? std::optional(summary->letters) : std::nullopt);
  whole_or_null(json, "oldest_age_s", age);
  number_or_null(json, "refused", pipeline.refused_events(now));
  const bool waits = summary != nullptr && summary->waiting_since;
  number_or_null(json, "waiting",
                 summary != nullptr ? std::optional(summary->waiting) : std::nullopt);
  whole_or_null(json, "waiting_age_s",
                waits ? std::optional(std::max(0.0, to_seconds(now.wall - *summary->waiting_since)))
                      : std::nullopt);
  json.name("seen_age_s");
  summary != nullptr ? json.number(milliseconds_since(pipeline.letter_summary_at(), now) / 1'000)
                     : json.null();
  const auto& recent = pipeline.observer().recent().letters();
  json.name("count_outdated")
      .boolean(summary != nullptr && !recent.empty() &&
               now.wall - recent.front().when < now.mono - pipeline.letter_summary_at());
  json.name("topic").text(pipeline.config().dead_letters.topic);
  json.name("by_reason").open_object();
  if (summary != nullptr) {
    for (const auto& [reason, count] : summary->by_reason) {
      json.name(reason).number(count);
    }
  }
  json.close_object().name("recent").open_array();
  for (const RecentTroubles::Letter& each : pipeline.observer().recent().letters()) {
    json.open_object().name("at").text(time_text(each.when));
    json.name("counted").boolean(now.wall - each.when >= now.mono - pipeline.letter_summary_at());
    json.name("resolved").boolean(each.resolved);
    json.name("reason").text(to_string(each.reason)).name("table").text(each.table);
    json.name("event_id").text(each.event_id).name("event_type").text(each.event_type);
    json.name("code").text(each.code).name("message").text(each.message).close_object();
  }
  json.close_array();
}

}  // namespace outrider
