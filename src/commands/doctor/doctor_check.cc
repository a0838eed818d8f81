#include "commands/doctor/doctor_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <initializer_list>

#include "commands/doctor/doctor_input.h"
#include "commands/match_faults.h"
#include "outrider/base/text.h"

namespace outrider {
namespace {

Outcome run_check(const CheckRow& row, const DoctorInput& input) {
  const bool needs_server = row.needs == Needs::server || row.needs == Needs::slot;
  if (needs_server && !input.has_server()) return skipped(kNoServer);
  if (row.needs == Needs::slot && !input.server.slot) return skipped(kNoSlot);
  if (row.needs == Needs::kafka && !input.has_kafka()) return skipped(kNoKafka);
  return row.judge(input);
}

std::vector<CheckRow> common_checks_and(std::initializer_list<std::span<const CheckRow>> more) {
  std::vector<CheckRow> rows;
  const auto add = [&rows](std::initializer_list<std::span<const CheckRow>> groups) {
    for (const std::span<const CheckRow> some : groups) {
      rows.insert(rows.end(), some.begin(), some.end());
    }
  };
  add({configuration_checks(), relay_checks(), server_checks(), slot_checks(), outbox_checks(),
       neighbour_checks()});
  add(more);
  return rows;
}

std::vector<CheckRow> checks_of(SinkKind sink) {
  switch (sink) {
    case SinkKind::rabbitmq:
      return common_checks_and({checkpoint_checks(), rabbitmq_checks()});
    case SinkKind::sqs:
      return common_checks_and({checkpoint_checks(), sqs_checks()});
    case SinkKind::kafka:
      break;
  }
  return common_checks_and({kafka_checks()});
}

}  // namespace

#ifndef OUTRIDER_RABBITMQ_VERSION
// The check of the configuration says that this build lacks the sink.
std::span<const CheckRow> rabbitmq_checks() { return {}; }
void read_rabbitmq(DoctorInput& /*input*/, const std::vector<std::string>& /*topics*/) {}
#endif

const char* to_string(Verdict verdict) {
  switch (verdict) {
    case Verdict::pass:
      return "pass";
    case Verdict::warn:
      return "warn";
    case Verdict::fail:
      return "fail";
    case Verdict::not_applicable:
      return "not applicable";
  }
  return "fail";
}

const char* to_string(FixKind kind) {
  switch (kind) {
    case FixKind::none:
      return "none";
    case FixKind::sql:
      return "sql";
    case FixKind::subscriber_sql:
      return "subscriber_sql";
    case FixKind::shell:
      return "shell";
    case FixKind::config:
      return "config";
  }
  return "none";
}

std::vector<CheckRow> all_checks() {
  return common_checks_and({kafka_checks(), checkpoint_checks(), rabbitmq_checks(), sqs_checks()});
}

std::vector<Check> judge_all(const DoctorInput& input) {
  // What these ask for, only a relay that reads the log needs. Number 42 would have rows deleted
  // that nobody has published yet.
  constexpr std::array<int, 24> kOfTheLog = {12, 13, 14, 15, 16, 17, 20, 21, 22, 30, 31, 32,
                                             33, 34, 35, 36, 37, 41, 42, 50, 51, 66, 67, 68};
  const bool polling = input.pipeline.source.mode == SourceMode::polling;
  std::vector<Check> checks;
  for (const CheckRow& row : checks_of(input.pipeline.sink())) {
    const bool skip =
        polling && std::find(kOfTheLog.begin(), kOfTheLog.end(), row.number) != kOfTheLog.end();
    checks.push_back({row.number, row.group, row.name,
                      skip ? skipped("source.mode is polling") : run_check(row, input)});
  }
  return checks;
}

// The judges of preflight put the statement into a sentence; what follows it is one of these.
std::string sql_of_hint(const std::string& hint) {
  constexpr std::array<const char*, 6> kBegins = {
      "BEGIN; ", "ALTER ", "CREATE PUBLICATION ", "SELECT pg_", "CREATE INDEX ", "GRANT "};
  constexpr std::array<const char*, 9> kEnds = {
      "; mind that", "; rows written", "; a new slot", " and restart", " (rows that",
      " (an empty",  ", or ",          ", and so",     "; see ",
  };
  std::size_t begin = hint.npos;
  for (const char* word : kBegins) {
    begin = std::min(begin, hint.find(word));
  }
  if (begin == hint.npos) {
    return {};
  }
  std::size_t end = hint.size();
  for (const char* word : kEnds) {
    end = std::min(end, hint.find(word, begin));
  }
  return hint.substr(begin, end - begin);
}

Outcome failed(const Error& error) {
  Outcome outcome{Verdict::fail, error.message};
  const std::string sql = sql_of_hint(error.hint);
  if (!sql.empty()) {
    outcome.fix = {FixKind::sql, sql, error.hint == "run " + sql ? "" : error.hint};
  } else {
    outcome.fix.note = error.hint;
  }
  return outcome;
}

Outcome failed(const std::vector<Error>& faults, const std::string& for_the_rest) {
  const std::size_t shown = std::min(faults.size(), kMatchFaultsShown);
  std::vector<std::string> messages;
  std::vector<std::string> statements;
  std::vector<std::string> notes;
  for (std::size_t i = 0; i < shown; ++i) {
    const Fix fix = failed(faults[i]).fix;
    messages.push_back(faults[i].message);
    if (fix.kind == FixKind::sql) statements.push_back(fix.text);
    if (!fix.note.empty() && std::ranges::count(notes, fix.note) == 0) notes.push_back(fix.note);
  }
  if (shown < faults.size()) {
    messages.push_back(fmt::format("and {} more", faults.size() - shown));
    if (!for_the_rest.empty()) notes.push_back(for_the_rest);
  }
  return {Verdict::fail,
          join(messages, "; "),
          {statements.empty() ? FixKind::none : FixKind::sql, join(statements, "; "),
           join(notes, "; ")}};
}

bool stores_positions(const PipelineConfig& pipeline) {
  return (pipeline.delivery.witness && pipeline.source.mode == SourceMode::wal) ||
         pipeline.delivery.guarantee == Delivery::exactly_once;
}

std::string size_text(std::int64_t bytes) {
  constexpr std::array<const char*, 5> kUnits = {"bytes", "kB", "MB", "GB", "TB"};
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  while (value >= 1024 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), unit == 0 || value >= 100 ? "%.0f %s" : "%.1f %s", value,
                kUnits[unit]);
  return text.data();
}

}  // namespace outrider
