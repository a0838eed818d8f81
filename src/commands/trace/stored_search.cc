#include "commands/trace/stored_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "base/text.h"
#include "base/timestamp_text.h"
#include "commands/shared/losses/recorded_losses.h"
#include "commands/verify/receipt_check.h"
#include "commands/verify/relay_state.h"
#include "commands/verify/verdict.h"
#include "core/route/outbox_layout.h"
#include "service/pipeline/pipeline.h"
#include "sinks/kafka/pipeline_settings.h"

namespace outrider::trace {
namespace {

using Lookup = EventFacts::Record;
using Progress = EventFacts::Progress;
using verify::RelayProgress;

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
      if (!read &&
          ((rows_.empty() && others_.empty()) || read.error().code == verify::kInterruptedCode)) {
        return fail(read.error());
      }
      if (!read) kafka_error_ = describe(read.error());
    }
    std::vector<EventAnswer> answers;
    for (const FoundRow& row : rows_) answers.emplace_back(row.answer).facts = facts_of(row);
    std::ranges::move(others_, std::back_inserter(answers));
    if (answers.empty() && !scanned_.unchecked.empty()) {
      return fail(scanned_.unchecked.front().why);
    }
    for (EventAnswer& answer : answers) explain(answer);
    add_losses(answers);
    return answers;
  }

 private:
  struct FoundRow {
    verify::RowFacts facts;
    std::optional<verify::Fingerprint> print;  ///< Nothing if the row gives no record.
    EventAnswer answer;

    /// Whether a record in Kafka could still change the answer. A stored dead letter is retried
    /// from there, whereas one in a topic can only be republished.
    bool is_open() const { return answer.facts.record != Lookup::found && !answer.number; }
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
      FoundRow& found = add_row(row);
      if (record != nullptr) {
        found.print = fingerprinter_.of_row(*record);
        found.answer.topic = record->topic;
      }
      return Result<>();
    };
    OUTRIDER_TRY(scanned_,
                 verify::scan_tables(config_, options_, known, database_, activity_, take));
    for (const verify::Row& row : scanned_.filtered) add_row(row).answer.facts.is_filtered = true;
    for (FoundRow& row : rows_) {
      row.answer.table = quote_table_name(scanned_.tables[row.facts.table].name);
    }
    return {};
  }

  FoundRow& add_row(const verify::Row& row) {
    FoundRow& found = rows_.emplace_back(FoundRow{row.facts, {}, new_answer()});
    if (!row.event_id.empty()) found.answer.id = row.event_id;
    found.answer.row_time_ms = row.facts.time_ms;
    found.answer.facts.receipt = receipt_fact(
        row.known, std::ranges::all_of(receipts_.tables, &RegisteredTable::is_current));
    return found;
  }

  Result<> await_relay(verify::RelayState& state) {
    using Receipt = EventFacts::Receipt;
    const auto any_row = [this](const auto& holds) {
      return std::ranges::any_of(rows_, [&holds](const FoundRow& row) {
        return !row.answer.facts.is_filtered && holds(row.answer.facts.receipt);
      });
    };
    if (!any_row([](Receipt receipt) { return receipt != Receipt::settled; })) return {};
    if (!receipts_.tables.empty() && options_.wait_seconds > 0) {
      options_.wait_seconds = kReceiptCatchUpSeconds;
    }
    OUTRIDER_TRY(progress_, state.await_progress());
    const auto is_lacking = [](Receipt each) {
      return each == Receipt::none || each == Receipt::stale;
    };
    if (!any_row(is_lacking)) return {};
    // A row that was in flight may have its receipt now. The second scan orders transactions from
    // a later one, so its rows are shifted to match the progress.
    const std::uint32_t base = scanned_.xid_base;
    OUTRIDER_TRY(read_rows());
    for (FoundRow& row : rows_) row.facts.write_order += scanned_.xid_base - base;
    scanned_.last_write_order += scanned_.xid_base - base;
    scanned_.xid_base = base;
    return {};
  }

  Result<> read_database() {
    OUTRIDER_TRY(read_rows());
    verify::RelayState state(config_, options_, scanned_, database_, nullptr, activity_);
    if (flags_.key.empty()) {
      // The table may spell the id otherwise than the user has, as with an upper-case UUID.
      options_.event_ids = spellings_of(flags_.id);
      if (!rows_.empty()) options_.event_ids->push_back(rows_.front().answer.id);
    }
    OUTRIDER_TRY(await_relay(state));
    if (relay_ != nullptr && relay_->in_snapshot) progress_ = {RelayProgress::State::snapshot, 0};
    OUTRIDER_TRY(state.read_dead_letters(letter_visitor()));
    return read_discards(state);
  }

  verify::LetterVisitor letter_visitor() {
    return [this](const verify::Letter& letter) {
      if (flags_.key.empty() ? std::ranges::count(*options_.event_ids, letter.event_id) == 0
                             : std::ranges::count(spellings_of(flags_.key), letter.key) == 0) {
        return Result<>();
      }
      const auto row = std::ranges::find_if(rows_, [&letter](const FoundRow& each) {
        return each.answer.table == letter.table && each.answer.id == letter.event_id &&
               each.answer.facts.letter != EventFacts::Letter::stored;
      });
      EventAnswer& answer = row != rows_.end() ? row->answer : others_.emplace_back(new_answer());
      answer.id = letter.event_id;
      answer.table = letter.table;
      answer.number = letter.number;
      answer.cause = letter.error;
      answer.add_letter(parse_dead_letter_reason(letter.reason).value_or(DeadLetterReason::refused),
                        letter.attempts);
      return Result<>();
    };
  }

  Result<> read_discards(verify::RelayState& state) {
    std::vector<Discard> discards;
    const auto take = [&discards](const Discard& discard) {
      discards.push_back(discard);
      return Result<>();
    };
    OUTRIDER_TRY(const EventFacts unlisted, state.read_discards(take));
    FoundEvents all;
    for (const FoundRow& row : rows_) all.events.push_back(row.answer);
    std::ranges::move(others_, std::back_inserter(all.events));
    if (unlisted.discarded == EventFacts::Discarded::no) {
      all.add_discards(discards, flags_.key.empty());
    }
    for (EventAnswer& each : all.events) {
      each.pipeline = config_.name;
      each.facts.letter = std::max(each.facts.letter, unlisted.letter);
    }
    for (std::size_t i = 0; i < rows_.size(); ++i) rows_[i].answer = std::move(all.events[i]);
    others_.assign(all.events.begin() + std::ssize(rows_), all.events.end());
    return {};
  }

  /// Returns true if the relay has certainly not read this row. The slot shows only that the row
  /// may be unread. The proof is that the relay's in-memory event history goes back to before the
  /// row was written, yet does not list it.
  bool is_unread(const FoundRow& row) const {
    const Progress progress = verify::progress_fact(row.facts, progress_);
    return (progress == Progress::pending || progress == Progress::ahead) && relay_ != nullptr &&
           row.answer.facts.receipt != EventFacts::Receipt::settled &&
           row.facts.time_ms != kUnknownTime &&
           rfc3339_text(row.facts.time_ms).value_or("") > relay_->complete_since;
  }

  bool kafka_can_tell() const {
    if (!capabilities_of(config_.sink()).verifiable) return false;
    if (rows_.empty()) {
      const auto has_number = [](const EventAnswer& each) { return each.number.has_value(); };
      return std::ranges::none_of(others_, has_number) &&
             !(flags_.topics.empty() && config_.dead_letters.topic.empty());
    }
    return std::ranges::any_of(rows_, [this](const FoundRow& row) {
      if (row.answer.facts.is_filtered) return !flags_.topics.empty();
      return row.is_open() && (!is_unread(row) || relay_->broker_works);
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
      const Lookup lookup = facts_of(row).record;
      return row.is_open() && (lookup == Lookup::compaction || lookup == Lookup::unknown_policy);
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
        const bool is_discarded = row.answer.facts.discarded == EventFacts::Discarded::yes;
        if (row.print && row.is_open() && !is_discarded && !is_unread(row)) {
          topics.insert(row.facts.topic);
        }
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
    EventAnswer* const found = row != nullptr ? answer_for(*row) : answer_for(record);
    if (found == nullptr) return;
    EventAnswer& answer = *found;
    answer.facts.record = Lookup::found;
    answer.topic = record.topic;
    answer.partition = place.partition;
    answer.offset = place.offset;
    answer.time = rfc3339_text(record.timestamp_ms).value_or("");
  }

  /// Returns the answer that a record of this row goes into, or null if there are too many.
  EventAnswer* answer_for(FoundRow& row) {
    if (row.answer.facts.record != Lookup::found) return &row.answer;
    return others_.size() < FoundEvents::kShownMax ? &others_.emplace_back(row.answer) : nullptr;
  }

  /// Likewise for a record that no row gives. It counts only in a topic that the user has named.
  EventAnswer* answer_for(const Record& record) {
    const auto id =
        std::ranges::find_if(*options_.event_ids, std::bind_front(has_id, std::cref(record)));
    if (std::ranges::count(flags_.topics, record.topic) == 0 || id == options_.event_ids->end()) {
      return nullptr;
    }
    const auto lacks_record = [&id](const EventAnswer& each) {
      return each.id == *id && each.facts.record != Lookup::found && !each.number;
    };
    // With several tables, the record may be that of another event with this id.
    if (scanned_.tables.size() == 1) {
      if (rows_.size() == 1 && lacks_record(rows_.front().answer)) return &rows_.front().answer;
      const auto other = std::ranges::find_if(others_, lacks_record);
      if (other != others_.end()) return &*other;
    }
    if (others_.size() >= FoundEvents::kShownMax) return nullptr;
    others_.emplace_back(new_answer()).id = *id;
    return &others_.back();
  }

  EventFacts facts_of(const FoundRow& row) const {
    const auto now = std::chrono::floor<std::chrono::milliseconds>(activity_.now().wall);
    const bool is_read = row.facts.topic < topics_.size() && kafka_error_.empty();
    EventFacts facts =
        verify::facts_of(row.facts, {.topic = is_read ? &topics_[row.facts.topic] : nullptr,
                                     .progress = progress_,
                                     .aside = row.answer.facts,
                                     .now_ms = now.time_since_epoch().count()});
    if (row.answer.facts.record == Lookup::found || (row.print && !is_read)) {
      facts.record = row.answer.facts.record;
    }
    if (is_unread(row)) facts.progress = Progress::ahead;
    return facts;
  }

  void explain(EventAnswer& answer) const {
    answer.judge(config_);
    const Fate fate = fate_of(answer.facts);
    if (fate == Fate::backlog || fate == Fate::snapshot || fate == Fate::unconfirmed) {
      answer.cause = relay_ != nullptr ? relay_->cause : "no active relay answered this command";
      if (relay_ != nullptr && relay_->behind != answer.id && fate != Fate::unconfirmed) {
        answer.behind = relay_->behind;
      }
    } else if (fate != Fate::dead_letter) {
      answer.cause = kafka_error_;
    }
  }

  /// Whether the slot's position is all that speaks for the event, or no relay can tell its cause.
  bool may_lie_in_gap(const EventAnswer& answer) const {
    const Fate fate = fate_of(answer.facts);
    if (fate == Fate::passed) return true;
    return relay_ == nullptr &&
           (fate == Fate::no_slot || fate == Fate::unconfirmed || fate == Fate::backlog ||
            fate == Fate::absent || fate == Fate::missed);
  }

  void add_losses(std::vector<EventAnswer>& answers) const {
    std::optional<Result<RecordedLosses>> found;
    for (EventAnswer& answer : answers) {
      if (!may_lie_in_gap(answer)) continue;
      if (!found) found = read_recorded_losses(config_);
      if (!*found) {
        answer.cause = "the gaps could not be read: " + describe(found->error());
        continue;
      }
      const std::vector<RecordedLoss>& losses = (*found)->losses;
      const auto loss = std::ranges::find_if(losses, [&answer](const RecordedLoss& each) {
        return each.table.empty() || each.table == answer.table;
      });
      if (loss == losses.end()) continue;
      answer.facts.has_gap = true;
      answer.judge(config_);
      answer.cause = loss->message + ". To do: " + loss->remedy;
    }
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
  std::vector<EventAnswer> others_;  ///< Dead letters, discards and records that have no row.
};

}  // namespace

Result<std::vector<EventAnswer>> search_stores(const PipelineConfig& config,
                                               const TraceFlags& flags,
                                               const std::vector<std::string>& ids,
                                               const RelayView* relay, verify::Activity& activity) {
  return StoredSearch(config, flags, ids, relay, activity).run();
}

}  // namespace outrider::trace
