#include "commands/verify/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "base/json.h"
#include "commands/shared/terminal/report_error.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider::verify {
namespace {

/// The printed name of each Status, in enumerator order.
constexpr std::array<const char*, 7> kStatusNames = {
    "missing",       "differing", "duplicate",  "not_yet_relayed",
    "dead_lettered", "discarded", "undecidable"};

struct ReasonText {
  const char* name;
  const char* explanation;
};

/// In enumerator order.
constexpr std::array<ReasonText, 20> kReasonTexts = {{
    {"", ""},
    {"no_topic", "the topic does not exist; check that the relay uses the same route settings"},
    {"before_first_event",
     "older than every event found, as rows are that a migration wrote before their table "
     "was published; send them with --republish-missing. Only if you know that they "
     "predate this pipeline and are not wanted, leave them out with --since"},
    {"key", "the record with this id has another key"},
    {"value", "the record has another value; was the row or the mapping changed?"},
    {"headers", "the record has other headers; was the row or the mapping changed?"},
    {"backlog", "the relay is stopped or behind; check again when it has caught up"},
    {"snapshot", "the snapshot is not finished; check again when it is"},
    {"retention", "not in Kafka, but the topic's retention may have removed them"},
    {"compaction", "not in Kafka, but compaction may have removed them"},
    {"unknown_policy", "the topic may be compacted; grant DESCRIBE_CONFIGS on it to know"},
    {"open_transaction", "an open Kafka transaction hides the topic's end; raise --wait"},
    {"no_slot", "this server has no usable slot to show what the relay has published"},
    {"unmappable", "these rows cannot be routed with this configuration, and have no dead letter"},
    {"before_receipts", "written before the receipts began; leave them out with --since"},
    {"stale_receipts",
     "the slot is beyond the receipts: it was moved, or read by a relay that writes none"},
    {"accepted", "never sent, and an operator has accepted that"},
    {"not_in_topic",
     "they have a receipt, but are not in the topic that the present route gives. If the route has "
     "changed, they are in its former topic: leave them out with --since. Otherwise Kafka has lost "
     "them, and --republish-missing --include-undecidable sends them"},
    {"receipt_alone",
     "delivered or set aside: a receipt does not say which, and the dead letters are in a topic, "
     "or outrider.discards cannot be read"},
    {"perhaps_discarded", "an event with this id was discarded, perhaps one of another table"},
}};

ReasonText text_of(Reason reason) { return kReasonTexts.at(static_cast<std::size_t>(reason)); }

std::string label_of(Status status) {
  std::string label = kStatusNames.at(static_cast<std::size_t>(status));
  std::replace(label.begin(), label.end(), '_', status == Status::dead_lettered ? '-' : ' ');
  return label;
}

/// Only the broker's record can show these, and a receipt cannot.
bool needs_record(Status status) {
  return status == Status::differing || status == Status::duplicate;
}

bool is_perhaps_never_sent(const Finding& finding) {
  return finding.verdict.status == Status::undecidable && !finding.known_published;
}

JsonWriter json_line(const char* type, const std::string& pipeline) {
  JsonWriter json;
  json.open_object().name("type").text(type).name("pipeline").text(pipeline);
  return json;
}

std::string json_finding(const Finding& finding, const std::string& pipeline) {
  const auto [status, reason] = finding.verdict;
  const Mismatch& mismatch = finding.mismatch;
  JsonWriter json = json_line("event", pipeline);
  json.name("status").text(kStatusNames.at(static_cast<std::size_t>(status)));
  if (reason != Reason::none) json.name("reason").text(text_of(reason).name);
  json.name("id").text(finding.event_id).name("table").text(finding.table);
  if (!finding.topic.empty()) json.name("topic").text(finding.topic);
  if (needs_record(status)) {
    json.name("partition").number(std::int64_t{mismatch.place.partition});
    json.name("offset").number(mismatch.place.offset);
  }
  if (status == Status::missing || status == Status::undecidable) {
    json.name("known_published").boolean(finding.known_published);
  }
  if (status == Status::duplicate) json.name("extra_copies").number(mismatch.surplus);
  return json.close_object().json();
}

std::string text_finding(const Finding& finding) {
  const auto [status, reason] = finding.verdict;
  const Mismatch& mismatch = finding.mismatch;
  std::string line = label_of(status);
  if (reason != Reason::none) line += std::string(" (") + text_of(reason).name + ")";
  line += ": id " + json_quoted(finding.event_id) + ", table " + std::string(finding.table);
  if (!finding.topic.empty()) line += ", topic " + std::string(finding.topic);
  if (needs_record(status)) {
    line += ", partition " + std::to_string(mismatch.place.partition) + ", offset " +
            std::to_string(mismatch.place.offset);
  }
  if (status == Status::duplicate) line += ", " + std::to_string(mismatch.surplus) + " extra";
  if (is_perhaps_never_sent(finding)) line += ", not known to be published";
  return line;
}

std::string count_line(std::uint64_t count, const std::string& label) {
  return fmt::format("\n{:>12} {}", count, label);
}

std::string text_resent(const ResendCounts& resent) {
  std::string text = count_line(resent.republished, "republished");
  const auto add = [&text](std::uint64_t count, const char* label) {
    if (count > 0) text += count_line(count, label);
  };
  add(resent.refused - resent.behind_parked_key, "not republished: refused, see standard error");
  add(resent.behind_parked_key,
      "not republished: the key is parked; retry or discard its dead letters, and run this again");
  add(resent.selected - std::min(resent.selected, resent.republished + resent.refused),
      "not republished: the row is gone, or the repair ended early");
  add(resent.held_back,
      "not republished: the topic is or may be compacted, where an old event replaces its key's "
      "newest value; --allow-compacted sends them anyway");
  return text;
}

}  // namespace

void Report::add(const Finding& finding) {
  const std::uint64_t seen = ++counts_[finding.verdict];
  if (is_perhaps_never_sent(finding)) ++perhaps_never_sent_;
  if (options_.json) {
    std::puts(json_finding(finding, config_.name).c_str());
  } else if (seen <= kListedMax) {
    std::puts(text_finding(finding).c_str());
  } else if (seen == kListedMax + 1) {
    std::printf("%s: more are left out; --json lists all\n",
                label_of(finding.verdict.status).c_str());
  }
}

void Report::add_unchecked(const std::string& table, const Error& why) {
  ++unchecked_tables_;
  if (options_.json) {
    JsonWriter json = json_line("unchecked_table", config_.name);
    json.name("table").text(table).name("message").text(why.message).name("hint").text(why.hint);
    std::puts(json.close_object().json().c_str());
  } else if (unchecked_tables_ <= kListedMax) {
    std::puts(fmt::format("not checked: table {}: {}{}{}", table, why.message,
                          why.hint.empty() ? "" : "; ", why.hint)
                  .c_str());
  } else if (unchecked_tables_ == kListedMax + 1) {
    std::puts("not checked: more are left out; --json lists all");
  }
}

void Report::print_summary(const Totals& totals) const {
  std::puts((options_.json ? json_summary(totals) : text_summary(totals)).c_str());
  std::fflush(stdout);
}

ExitCode Report::print_error(Error error) const {
  if (options_.json) {
    JsonWriter json = json_line("error", config_.name);
    json.name("message").text(error.message).name("hint").text(error.hint);
    std::puts(json.close_object().json().c_str());
  }
  error.message = "pipeline \"" + config_.name + "\": " + error.message;
  report_error(error);
  return error.code == kInterruptedCode ? kExitInterrupted : exit_code_of(error);
}

ExitCode Report::exit_code(const ResendCounts& resent) const {
  const bool exactly_once = config_.delivery.guarantee == Delivery::exactly_once;
  if (count(Status::missing) > resent.selected_missing || resent.republished < resent.selected ||
      count(Status::differing) > 0 || (exactly_once && count(Status::duplicate) > 0)) {
    return kExitChecksFailed;
  }
  const bool open = unchecked_tables_ > 0 || count(Status::not_yet_relayed) > 0 ||
                    count(Status::dead_lettered) > 0 ||
                    count(Status::undecidable) > resent.selected - resent.selected_missing;
  return open ? kExitIncomplete : kExitOk;
}

std::uint64_t Report::count(Status status) const {
  std::uint64_t sum = 0;
  for (const auto& [verdict, events] : counts_) sum += verdict.status == status ? events : 0;
  return sum;
}

std::string Report::json_summary(const Totals& totals) const {
  JsonWriter json = json_line("summary", config_.name);
  json.name("compared_with").text(reads_receipts(config_, options_) ? "receipts" : "broker");
  json.name("rows").number(totals.rows).name("delivered").number(totals.delivered);
  for (std::size_t i = 0; i < kStatusNames.size(); ++i) {
    json.name(kStatusNames[i]).number(count(static_cast<Status>(i)));
  }
  json.name("skipped").number(totals.skipped).name("spilled_bytes").number(totals.spilled_bytes);
  if (unchecked_tables_ > 0) json.name("unchecked_tables").number(unchecked_tables_);
  if (options_.republish_missing) {
    const ResendCounts& resent = totals.resent;
    json.name("repair").open_object().name("selected").number(resent.selected);
    json.name("republished").number(resent.republished).name("refused").number(resent.refused);
    json.name("held_back_compacted").number(resent.held_back).close_object();
  }
  return json.close_object().json();
}

std::string Report::text_summary(const Totals& totals) const {
  std::string text = "Pipeline \"" + config_.name +
                     "\":" + count_line(totals.rows, "rows checked") +
                     count_line(totals.delivered, "delivered");
  if (totals.skipped > 0) text += count_line(totals.skipped, "skipped: they are not events");
  for (std::size_t i = 0; i < kStatusNames.size(); ++i) {
    const auto status = static_cast<Status>(i);
    if (needs_record(status) && reads_receipts(config_, options_)) continue;
    text += count_line(count(status), label_of(status));
    for (const auto& [verdict, events] : counts_) {
      if (verdict.status != status || verdict.reason == Reason::none) continue;
      text +=
          "\n               " + std::to_string(events) + ": " + text_of(verdict.reason).explanation;
    }
  }
  if (perhaps_never_sent_ > 0) {
    text += count_line(perhaps_never_sent_,
                       "of the undecidable are not known to be published, and may never have been "
                       "sent; see --include-undecidable");
  }
  if (unchecked_tables_ > 0)
    text += count_line(unchecked_tables_, "tables not checked, or only in part");
  if (options_.republish_missing) text += text_resent(totals.resent);
  const char* broker = words_of(config_.sink()).name;
  text += reads_receipts(config_, options_)
              ? fmt::format(
                    "\nCompared with the receipts; {} was not read. Receipts cannot "
                    "show whether an event arrived twice or with other contents.",
                    broker)
              : fmt::format("\nCompared with the records in {}.", broker);
  text += "\nRows that were deleted from the outbox cannot be checked.";
  if (!options_.republish_missing && count(Status::missing) > 0) {
    text += "\n--republish-missing sends the missing events again, which breaks key order.";
    if (!wants_receipts(config_)) {
      text += "\nDo not use it if the route has changed since: they may be in its former topic.";
    }
  }
  return text;
}

}  // namespace outrider::verify
