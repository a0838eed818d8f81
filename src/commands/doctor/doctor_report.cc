#include "commands/doctor/doctor_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/json.h"
#include "base/text.h"
#include "config/docs.h"

namespace outrider {
namespace {

constexpr std::int64_t kReportVersion = 1;
constexpr std::size_t kNameWidth = 26;
constexpr std::size_t kWidth = 100;
constexpr std::size_t kIndent = 12;

const char* label(Verdict verdict) {
  switch (verdict) {
    case Verdict::pass:
      return "pass";
    case Verdict::warn:
      return "WARN";
    case Verdict::fail:
      return "FAIL";
    case Verdict::not_applicable:
      return "n/a ";
  }
  return "FAIL";
}

const char* place(FixKind kind) {
  switch (kind) {
    case FixKind::sql:
      return "in psql: ";
    case FixKind::subscriber_sql:
      return "in psql, on each subscriber: ";
    case FixKind::shell:
      return "in a shell: ";
    case FixKind::config:
      return "in the configuration: ";
    case FixKind::none:
      break;
  }
  return "";
}

/// A quoted command stays on one line, so that it can be copied.
std::string wrapped(std::string text, std::size_t column) {
  constexpr char kBinding = '\x1f';
  constexpr std::string_view kOpening = "\"outrider ";
  for (std::size_t at = text.find(kOpening); at != text.npos; at = text.find(kOpening, at)) {
    for (++at; at < text.size() && text[at] != '"'; ++at) {
      if (text[at] == ' ') text[at] = kBinding;
    }
  }
  text = wrap_words(text, column, kIndent, kWidth);
  std::ranges::replace(text, kBinding, ' ');
  return text;
}

/// A command is never broken up, so that it can be copied as it stands.
std::string fix_text(const Fix& fix) {
  const std::string indent(kIndent, ' ');
  std::string text;
  if (!fix.text.empty()) {
    const bool is_sql = fix.kind == FixKind::sql || fix.kind == FixKind::subscriber_sql;
    text += indent + place(fix.kind) + fix.text + (is_sql ? ";\n" : "\n");
  }
  if (!fix.note.empty()) {
    text += indent + wrapped("(" + fix.note + ")", kIndent) + "\n";
  }
  return text;
}

std::string check_text(const Check& check) {
  const std::string head = fmt::format("  {} {:>3}  ", label(check.outcome.verdict), check.number);
  std::string line = head + padded(check.name, kNameWidth);
  line += wrapped(check.outcome.found, line.size()) + "\n";
  return line + fix_text(check.outcome.fix);
}

}  // namespace

std::uint64_t count(const std::vector<Check>& checks, Verdict verdict) {
  const auto has_it = [verdict](const Check& check) { return check.outcome.verdict == verdict; };
  return static_cast<std::uint64_t>(std::ranges::count_if(checks, has_it));
}

std::string doctor_text(const std::string& pipeline, const std::vector<Check>& checks, bool all) {
  std::string text = "pipeline \"" + pipeline + "\"\n";
  std::string group;
  std::string failures;
  for (const Check& check : checks) {
    const Verdict verdict = check.outcome.verdict;
    if (verdict == Verdict::fail) {
      failures += fmt::format("{}{} ({})", failures.empty() ? "Failed: " : ", ", check.number,
                              check.name);
    }
    // Without the relay's line, "0 fail" could be read as "events flow" when none was asked.
    const bool wrong = verdict == Verdict::warn || verdict == Verdict::fail;
    if (!all && !wrong && check.number != kRelayCheck) continue;
    if (check.group != group) {
      group = check.group;
      text += "\n" + group + "\n";
    }
    text += check_text(check);
  }
  text += fmt::format("\n{} pass, {} warn, {} fail, {} not applicable{}\n",
                      count(checks, Verdict::pass), count(checks, Verdict::warn),
                      count(checks, Verdict::fail), count(checks, Verdict::not_applicable),
                      all ? "" : " (--all lists every check)");
  return failures.empty() ? text : text + wrapped(failures, 0) + "\n";
}

std::string doctor_json(const std::string& pipeline, const std::vector<Check>& checks) {
  JsonWriter json;
  json.open_object().name("version").number(kReportVersion).name("pipeline").text(pipeline);
  json.name("checks").open_array();
  for (const Check& check : checks) {
    const Fix& fix = check.outcome.fix;
    json.open_object().name("number").number(static_cast<std::int64_t>(check.number));
    json.name("group").text(check.group).name("name").text(check.name);
    json.name("verdict").text(to_string(check.outcome.verdict));
    json.name("found").text(check.outcome.found);
    json.name("fix").open_object().name("kind").text(to_string(fix.kind));
    json.name("text").text(fix.text).name("note").text(fix.note).close_object();
    json.close_object();
  }
  json.close_array();
  json.name("pass").number(count(checks, Verdict::pass));
  json.name("warn").number(count(checks, Verdict::warn));
  json.name("fail").number(count(checks, Verdict::fail));
  json.name("not_applicable").number(count(checks, Verdict::not_applicable));
  return json.close_object().json() + "\n";
}

std::string doctor_list() {
  std::string text;
  for (const Check& row : all_checks()) {
    text += fmt::format("{:>2}  {:<20}  {}\n", row.number, row.group, row.name);
  }
  return text;
}

}  // namespace outrider
