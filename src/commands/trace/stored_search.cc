#include "commands/trace/stored_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "base/timestamp_text.h"
#include "commands/verify/receipt_check.h"
#include "commands/verify/relay_state.h"
#include "commands/verify/verdict.h"
#include "core/route/outbox_layout.h"
#include "service/pipeline/pipeline.h"
#include "sinks/kafka/pipeline_settings.h"

namespace outrider::trace {
namespace {

using verify::Reason;
using verify::RelayProgress;
using verify::Status;

/// How long to wait for a healthy relay to advance its slot past the latest commit.
constexpr std::int64_t kCatchUpSeconds = 3;
/// With receipts, an idle relay advances it only every ten seconds.
constexpr std::int64_t kReceiptCatchUpSeconds = 12;

bool has_id(const Record& record, std::string_view id) {
  // Also accept a quoted `id` header, as JsonConverter writes it.
  return std::ranges::any_of(record.headers, [id](const RecordHeader& header) {
    const std::string_view value = header.value.value_or("");
    return header.name == "id" && (value == id || trim(value, "\"") == id);
  });
}

class StoredSearch {
 public:
  StoredSearch(const PipelineConfig& config, const TraceFlags& flags,
               const std::vector<std::string>& ids, const RelayView* relay,
               verify::Activity& activity)
      : config_(config),
        flags_(flags),
        relay_(relay),
        activity_(activity),
        database_(activity, config.source, config.source.dsn, "source.dsn") {
    options_.event_ids = ids;
    options_.event_key = flags.key;
    options_.timeout_seconds = flags.timeout_seconds;
    options_.wait_seconds = relay == nullptr || relay->cause.empty() ? kCatchUpSeconds : 0;
  }

  Result<std::vector<EventAnswer>> run() {
    OUTRIDER_TRY(read_database());
    if (kafka_can_tell()) {
      const Result<> read = read_kafka();
      if (!read && (rows_.empty() || read.error().code == verify::kInterruptedCode)) {
        return fail(read.error());
      }
      if (!read) kafka_error_ = describe(read.error());
    }
    for (const FoundRow& row : rows_) {
      if (!row.accounted_for) answers_.push_back(explain_absence(row));
    }
    for (const std::uint32_t table : scanned_.filtered_in) {
      EventAnswer& answer = answers_.emplace_back(new_answer());
      answer.set_row("");
      answer.table = quote_table_name(scanned_.tables[table].name);
    }
    if (answers_.empty() && !scanned_.unchecked.empty()) {
      return fail(scanned_.unchecked.front().why);
    }
    return std::move(answers_);
  }

 private:
  struct FoundRow {
    verify::RowFacts facts;
    std::optional<verify::Fingerprint> print;
    EventAnswer answer;
    bool accounted_for = false;
    std::string receipt = {};  ///< A word of row_receipt, if the table has receipts.
  };

  EventAnswer new_answer() const {
    EventAnswer answer;
    answer.id = flags_.id;
    answer.pipeline = config_.name;
    return answer;
  }

  Result<> read_rows() {
    rows_.clear();
    OUTRIDER_TRY(receipts_, verify::read_usable_receipts(config_, database_));
    const verify::KnownRows known = verify::about_receipts(receipts_, [](const auto& table) {
      return row_receipt_sql(table, fmt::format("'{}'", row_receipt::kNone));
    });
    const auto take = [this](const verify::Row& row, const Record* record) {
      FoundRow& found = rows_.emplace_back(FoundRow{row.facts, {}, new_answer()});
      found.answer.id = row.event_id;
      found.receipt = row.known;
      if (record != nullptr) {
        found.print = fingerprinter_.of_row(*record);
        found.answer.topic = record->topic;
      }
      return Result<>();
    };
    OUTRIDER_TRY(scanned_,
                 verify::scan_tables(config_, options_, known, database_, activity_, take));
    for (FoundRow& row : rows_) {
      row.answer.table = quote_table_name(scanned_.tables[row.facts.table].name);
    }
    return {};
  }

  Result<> await_relay(verify::RelayState& state) {
    const auto with = [this](const char* word) {
      return std::ranges::count(rows_, word, &FoundRow::receipt);
    };
    if (with(row_receipt::kSent) == std::ssize(rows_)) return {};
    if (!receipts_.tables.empty() && options_.wait_seconds > 0) {
      options_.wait_seconds = kReceiptCatchUpSeconds;
    }
    OUTRIDER_TRY(progress_, state.await_progress());
    if (with(row_receipt::kNone) == 0) return {};
    // A row that was in flight may have its receipt now. The second scan orders transactions from
    // a later one, so its rows are shifted to match the progress.
    const std::uint32_t base = scanned_.xid_base;
    OUTRIDER_TRY(read_rows());
    for (FoundRow& row : rows_) row.facts.write_order += scanned_.xid_base - base;
    scanned_.xid_base = base;
    return {};
  }

  Result<> read_database() {
    OUTRIDER_TRY(read_rows());
    verify::RelayState state(config_, options_, scanned_, database_, nullptr, activity_);
    if (!rows_.empty()) {
      // Continue with the event id as the table spells it: the user may have typed an upper-case
      // UUID.
      if (flags_.key.empty()) options_.event_ids->front() = rows_.front().answer.id;
      OUTRIDER_TRY(await_relay(state));
    }
    if (relay_ != nullptr && relay_->in_snapshot) progress_ = {RelayProgress::State::snapshot, 0};
    return state.read_dead_letters(letter_visitor());
  }

  verify::LetterVisitor letter_visitor() {
    return [this](const verify::Letter& letter) {
      if (flags_.key.empty() ? letter.event_id != options_.event_ids->front()
                             : letter.key != flags_.key)
        return Result<>();
      EventAnswer& answer = answers_.emplace_back(new_answer());
      answer.id = letter.event_id;
      answer.table = letter.table;
      answer.number = letter.number;
      answer.set_dead_letter(letter.reason, letter.error, config_.dead_letters.topic);
      for (FoundRow& row : rows_)
        row.accounted_for |= row.answer.table == letter.table && row.answer.id == letter.event_id;
      return Result<>();
    };
  }

  bool may_be_unread(const FoundRow& row) const {
    return verify::judge(row.facts, {}, {.progress = progress_}).status == Status::not_yet_relayed;
  }

  /// Returns true if the relay has certainly not read this row. The slot shows only that the row
  /// may be unread. The proof is that the relay's in-memory event history goes back to before the
  /// row was written, yet does not list it.
  bool is_unread(const FoundRow& row) const {
    return may_be_unread(row) && relay_ != nullptr && row.facts.time_ms != verify::kUnknownTime &&
           rfc3339_text(row.facts.time_ms).value_or("") > relay_->complete_since;
  }

  bool kafka_can_tell() const {
    if (!capabilities_of(config_.sink()).verifiable) return false;
    if (rows_.empty()) {
      return answers_.empty() && !(flags_.topics.empty() && config_.dead_letters.topic.empty());
    }
    return std::ranges::any_of(rows_, [this](const FoundRow& row) {
      return !row.accounted_for && (!is_unread(row) || relay_->broker_works);
    });
  }

  Result<> read_kafka() {
    activity_.begin("connecting to Kafka");
    OUTRIDER_TRY(const ProducerSettings settings, producer_settings(config_));
    OUTRIDER_TRY(const auto kafka, verify::KafkaReader::connect(settings, options_, activity_));
    verify::RelayState state(config_, options_, scanned_, database_, kafka.get(), activity_);
    if (relay_ == nullptr && !polls(config_) && config_.source.snapshot != SnapshotMode::never) {
      // Read the relay's progress again now that Kafka is connected, because only the checkpoint
      // stored there shows whether the initial snapshot is unfinished.
      OUTRIDER_TRY(progress_, state.await_progress());
    }
    OUTRIDER_TRY(state.read_letter_topic(letter_visitor()));
    std::vector<std::string> topics = scanned_.topics;
    for (const std::string& topic : flags_.topics) {
      if (std::ranges::count(topics, topic) == 0) topics.push_back(topic);
    }
    const auto take = [this](const Record& record, verify::RecordPlace place) {
      take_record(record, place);
      return Result<>();
    };
    OUTRIDER_TRY(topics_,
                 verify::scan_topics(topics, options_, *kafka, activity_, take, shortcut()));
    const bool gaps_matter = std::ranges::any_of(rows_, [this](const FoundRow& row) {
      const Reason reason = verdict_of(row).reason;
      return !row.accounted_for &&
             (reason == Reason::compaction || reason == Reason::unknown_policy);
    });
    return gaps_matter ? verify::rule_out_transactions(topics_, settings, options_, activity_)
                       : Result<>();
  }

  verify::Shortcut shortcut() const {
    verify::Shortcut made{scanned_.topics_since_ms, {}};
    // A topic that the user names may hold this id from any time.
    for (std::size_t i = 0; i < scanned_.topics.size(); ++i) {
      if (std::ranges::count(flags_.topics, scanned_.topics[i]) > 0) made.since_ms[i] = 0;
    }
    made.lacking = [this]() -> Result<std::set<std::uint32_t>> {
      std::set<std::uint32_t> topics;
      for (const FoundRow& row : rows_) {
        if (row.print && !row.accounted_for && !is_unread(row)) topics.insert(row.facts.topic);
      }
      return topics;
    };
    return made;
  }

  void take_record(const Record& record, verify::RecordPlace place) {
    const verify::Fingerprint print = fingerprinter_.of_record(record);
    // Find the outbox row that produced this record. Prefer a row with the same payload, since
    // tables that share a topic may have the same serial ids.
    FoundRow* row = nullptr;
    for (FoundRow& each : rows_) {
      if (each.print && each.print->identity == print.identity && each.print->key == print.key &&
          (row == nullptr || each.print->value == print.value)) {
        row = &each;
      }
    }
    if (row != nullptr) {
      if (std::exchange(row->accounted_for, true) && answers_.size() >= FoundEvents::kShownMax)
        return;
    } else if (std::ranges::count(flags_.topics, record.topic) == 0 ||
               !has_id(record, options_.event_ids->front()) ||
               answers_.size() >= FoundEvents::kShownMax) {
      return;
    }
    EventAnswer& answer = answers_.emplace_back(row != nullptr ? row->answer : new_answer());
    answer.set(event_state::kDelivered, "", "Its record is in Kafka.");
    answer.source = "kafka";
    answer.topic = record.topic;
    answer.partition = place.partition;
    answer.offset = place.offset;
    answer.time = rfc3339_text(record.timestamp_ms).value_or("");
  }

  verify::Verdict verdict_of(const FoundRow& row) const {
    const auto now = std::chrono::floor<std::chrono::milliseconds>(activity_.now().wall);
    const bool read = row.facts.topic < topics_.size();
    return verify::judge(row.facts, verify::Mismatch::Kind::absent,
                         {.topic = read ? &topics_[row.facts.topic] : nullptr,
                          .progress = progress_,
                          .now_ms = now.time_since_epoch().count()});
  }

  void explain_wait(const FoundRow& row, EventAnswer& answer) const {
    if (progress_.state == RelayProgress::State::snapshot) {
      answer.set(event_state::kWaiting, "snapshot",
                 "It is safe in the outbox table. The snapshot of older rows is not finished.");
    } else if (is_unread(row) || !topics_.empty()) {
      answer.set_row("backlog");
    } else {
      answer.set(event_state::kWaiting, "unconfirmed",
                 "It is safe in PostgreSQL. The relay is behind, and may not have sent it yet.");
    }
    answer.cause = relay_ != nullptr ? relay_->cause : "no active relay answered this command";
    if (relay_ != nullptr && relay_->behind != answer.id) answer.behind = relay_->behind;
  }

  EventAnswer explain_absence(const FoundRow& row) const {
    EventAnswer answer = row.answer;
    answer.source = "table";
    const auto unknown = [&answer](const char* reason, const std::string& why) {
      answer.set(event_state::kUnknown, reason, "Its row is in the outbox table. " + why);
    };
    const verify::Verdict verdict = verdict_of(row);
    // A topic that lacks the record counts for more than its receipt.
    if ((row.receipt == row_receipt::kSent && row.print && verdict.status != Status::missing) ||
        row.receipt == row_receipt::kAccepted) {
      answer.set_row(row.receipt);
      answer.cause = kafka_error_;
    } else if (verdict.status == Status::not_yet_relayed) {
      explain_wait(row, answer);
    } else if (progress_.state == RelayProgress::State::no_slot) {
      unknown("no_slot", "There is no usable replication slot that could deliver it.");
    } else if (!row.print) {
      unknown("unmappable", "This configuration cannot send it, and it has no dead letter.");
    } else if (row.receipt == row_receipt::kNone &&
               std::ranges::all_of(receipts_.tables, &RegisteredTable::is_current)) {
      answer.set_row("missing");
    } else if (topics_.empty() || !kafka_error_.empty()) {
      unknown("passed",
              fmt::format("The relay has passed it, so it was delivered unless it was discarded as "
                          "a dead letter{}. {} cannot be searched to confirm that.",
                          polls(config_) ? "" : " or is older than the replication slot",
                          words_of(config_.sink()).name));
      answer.cause = kafka_error_;
    } else if (verdict.status == Status::missing) {
      unknown("missing",
              "The relay has passed it, but it is not in its topic. It may be older than the "
              "replication slot, or a discarded dead letter.");
    } else if (verdict.reason == Reason::open_transaction) {
      unknown("open_transaction", "An open Kafka transaction hides the end of its topic.");
    } else {
      const char* remover = verdict.reason == Reason::retention ? "retention" : "compaction";
      unknown(remover,
              fmt::format("It is not in its topic, where {} may have removed it.", remover));
    }
    return answer;
  }

  const PipelineConfig& config_;
  const TraceFlags& flags_;
  const RelayView* const relay_;
  verify::Activity& activity_;
  verify::Options options_;
  verify::Database database_;
  verify::Fingerprinter fingerprinter_;
  verify::ScannedTables scanned_;
  ReceiptState receipts_;
  RelayProgress progress_;
  std::vector<FoundRow> rows_;
  std::vector<verify::TopicState> topics_;  ///< The scanned topics; empty unless Kafka was read.
  std::string kafka_error_;
  std::vector<EventAnswer> answers_;
};

}  // namespace

Result<std::vector<EventAnswer>> search_stores(const PipelineConfig& config,
                                               const TraceFlags& flags,
                                               const std::vector<std::string>& ids,
                                               const RelayView* relay, verify::Activity& activity) {
  return StoredSearch(config, flags, ids, relay, activity).run();
}

}  // namespace outrider::trace
