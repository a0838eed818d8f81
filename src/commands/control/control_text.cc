#include "commands/control/control_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <set>
#include <utility>

#include "base/exit_code.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "base/utf8.h"
#include "commands/control/gaps_text.h"
#include "commands/control/reload_text.h"
#include "commands/control/status_text.h"
#include "commands/shared/terminal/shown_text.h"

namespace outrider {
namespace {

struct Column {
  const char* head;
  const char* member;
  std::size_t width;
};

/// A longer key, id or type is cut in a list. `show` and --json have all of it.
constexpr std::size_t kCellBytesMax = 64;

constexpr std::array<Column, 8> kColumns = {{
    {"NUMBER", "number", 8},
    {"REASON", "reason", 14},
    {"TRIES", "attempts", 6},
    {"COMMITTED", "committed_at", 25},
    {"EVENT ID", "event_id", 37},
    {"TYPE", "event_type", 20},
    {"AGGREGATE", "aggregate_id", 20},
    {"MESSAGE", "message", 0},
}};

std::string line_of(const char* name, const std::string& value) {
  return "  " + table_cell(name, 20) + value + "\n";
}

/// As line_of, left out when there is nothing to say.
std::string line_if(const char* name, const JsonDom& value) {
  return value.text().empty() ? std::string() : line_of(name, shown_text(value.text()));
}

/// As shown_text, but line breaks and tabs stay.
std::string shown_lines(const std::string& text) {
  std::string out;
  std::string part;
  for (char c : text) {
    if (c == '\n' || c == '\t') {
      out += shown_text(std::exchange(part, {})) + c;
    } else {
      part += c;
    }
  }
  return out + shown_text(part);
}

/// {"text": …} and {"hex": …} as people read them; a text keeps its line breaks.
std::string bytes_text(const JsonDom& bytes, bool full) {
  constexpr std::size_t kShownMax = 2'048;
  const bool hex = bytes.has("hex");
  if (!hex && !bytes.has("text")) return "null";
  const std::string text = bytes[hex ? "hex" : "text"].text();
  std::size_t size = full ? text.size() : kShownMax;
  while (size < text.size() && is_continuation(text[size])) ++size;
  const std::string shown = (hex ? "hex " : "") + shown_lines(text.substr(0, size));
  return size >= text.size() ? shown
                             : fmt::format("{}... ({} bytes in all; --full shows them)", shown,
                                           hex ? text.size() / 2 : text.size());
}

/// One line for each [name, bytes].
std::string pairs_text(const char* label, const JsonDom& pairs, bool full) {
  std::string out;
  for (const JsonDom& each : pairs.elements()) {
    if (const std::vector<JsonDom> pair = each.elements(); pair.size() == 2) {
      out += line_of(label, shown_text(pair[0].text()) + ": " + bytes_text(pair[1], full));
    }
  }
  return out;
}

std::string counted(const JsonDom& number, const char* one, const char* many) {
  return number.text() + " " + (number.text() == "1" ? one : many);
}

std::string letters_counted(const JsonDom& number) {
  return counted(number, "dead letter", "dead letters");
}

std::string counts_text(const std::string& command, const JsonDom& progress) {
  if (command == "reload") return "reloading";
  if (command == "gaps.accept") return "accepting";
  if (command == "skip") return "skipping";
  if (command == "pause") return "pausing";
  if (command == "resume") return "resuming";
  if (command == "restart") return "restarting";
  const std::string matched = progress["matched"].text();
  if (progress.has("discarded")) return "discarded " + progress["discarded"].text();
  if (!progress.has("sent")) return matched.empty() ? "counting rows" : "found " + matched;
  std::string text = "delivered " + progress["delivered"].text();
  if (!matched.empty()) {
    const bool exact = progress["matched_exactly"].is_true() || command == "republish";
    text += (exact ? " of " : " of at least ") + matched;
  }
  const std::string refused = progress["refused"].text();
  return refused == "0" ? text : text + ", " + refused + " refused";
}

std::string retry_text(const JsonDom& result) {
  std::string out = "delivered " + letters_counted(result["delivered"]) + "\n";
  const std::string refused = result["refused"].text();
  if (refused == "0") return out;
  out += letters_counted(result["refused"]) + " failed again and will be kept:\n";
  const std::vector<JsonDom> refusals = result["refusals"].elements();
  std::set<std::string> hints = {""};
  for (const JsonDom& each : refusals) {
    out += fmt::format("  number {} (event {}): {}\n", each["number"].text(),
                       shown_text(each["event_id"].text()), shown_text(each["message"].text()));
    const std::string hint = shown_text(each["hint"].text());
    if (hints.insert(hint).second) out += "    hint: " + hint + "\n";
  }
  if (refused != std::to_string(refusals.size())) {
    out += "  \"outrider dead-letters list\" shows all of them\n";
  }
  if (result["skipped"].text() != "0") {
    out += letters_counted(result["skipped"]) +
           " not tried, because an earlier event with the same key failed\n";
  }
  const std::string id =
      refused == "1" && !refusals.empty() ? shown_text(refusals.front()["event_id"].text()) : "ID";
  return out + fmt::format(
                   "If a setting is the cause, change it, run \"outrider reload\", and retry.\n"
                   "Except with polling, a retry sends a stored copy. To send a corrected outbox "
                   "row, run\n\"outrider republish --id={}\" and discard its dead letter.\n",
                   shell_word(id));
}

std::string pause_text(const JsonDom& pipeline) {
  if (!pipeline["paused_by_operator"].is_true()) {
    if (!pipeline.has("active_relay")) return "is resumed";
    return "is resumed, unless the active relay was paused without --keep; then resume it there: " +
           shown_text(pipeline["active_relay"].text());
  }
  return pipeline["paused_for_all"].is_true()
             ? "is paused on all relays: new events wait in PostgreSQL until you run \"outrider "
               "resume\""
             : "is paused: in this process only, until you run \"outrider resume\"; another relay "
               "may still publish its events (pause --keep holds for all)";
}

std::string cancel_text(const JsonDom& result) {
  if (!result["cancelled"].is_true()) return "no retry or discard is running";
  if (!result.has("delivered")) return "cancelled; that command tells what it has done";
  return fmt::format("cancelled the retry after {} delivered and {} refused; one may be in flight",
                     result["delivered"].text(), result["refused"].text());
}

ErrorKind kind_of(const std::string& word) {
  for (ErrorKind kind : {ErrorKind::transient, ErrorKind::configuration, ErrorKind::poison}) {
    if (word == to_string(kind)) {
      return kind;
    }
  }
  return ErrorKind::fatal;
}

}  // namespace

std::string letter_text(const JsonDom& letter, bool full) {
  static constexpr std::array<std::pair<const char*, const char*>, 16> kLines = {{
      {"number", "number"},
      {"reason", "reason"},
      {"message", "message"},
      {"code", "code"},
      {"attempts", "attempts"},
      {"failed at", "failed_at"},
      {"retry after", "retry_after"},
      {"waits behind", "behind"},
      {"waiting behind it", "followers"},
      {"committed at", "committed_at"},
      {"commit LSN", "commit_lsn"},
      {"row in transaction", "row_index"},
      {"table", "table"},
      {"event id", "event_id"},
      {"event type", "event_type"},
      {"aggregate id", "aggregate_id"},
  }};
  std::string out;
  for (const auto& [name, member] : kLines) {
    out += line_if(name, letter[member]);
  }
  out += line_if("parked key", letter["parked_key"]) + line_if("topic", letter["topic"]);
  if (letter["columns"].kind() == JsonKind::array) {
    return out + pairs_text("header", letter["headers"], full) +
           pairs_text("column", letter["columns"], full);
  }
  if (!letter["mapped"].is_true()) {
    return out + "row as received:\n" + bytes_text(letter["raw_row"], full) + "\n";
  }
  out += line_if("partition", letter["partition"]) + line_if("timestamp", letter["timestamp_ms"]);
  out += line_of("key", bytes_text(letter["key"], full));
  out += pairs_text("header", letter["headers"], full);
  return out + "payload:\n" + bytes_text(letter["value"], full) + "\n";
}

ControlText::ControlText(const CommandFlags& flags, AdvisedCommands advice)
    : flags_(flags), advice_(std::move(advice)) {}

Result<std::optional<int>> ControlText::show(const std::string& line) {
  const auto members = JsonDom::parse(line).value_or(JsonDom()).members();
  if (members.size() != 1) {
    return fail(ErrorKind::fatal, "cannot read the relay's answer",
                "use the outrider of the same version as the running relay");
  }
  const auto& [kind, content] = members.front();
  if (kind == "progress") {
    OUTRIDER_TRY(progress(content));
    return std::optional<int>();
  }
  progress_.clear();
  if (kind == "error") {
    // A refused configuration has a line for each problem.
    const auto shown = flags_.command == "reload" ? shown_lines : shown_text;
    return fail(kind_of(content["kind"].text()), shown(content["message"].text()),
                shown_text(content["hint"].text()), content["code"].text());
  }
  // The relay writes exactly {"row":…} and {"result":…}.
  const std::size_t colon = line.find(':');
  const std::string inner = line.substr(colon + 1, line.size() - colon - 2);
  if (kind == "row") {
    flags_.json ? static_cast<void>(std::puts(inner.c_str())) : row(content);
    return std::optional<int>();
  }
  const bool has_rows =
      flags_.command == "dead-letters.list" || flags_.command == "dead-letters.show";
  if (flags_.json && !has_rows) {
    std::puts(inner.c_str());
  }
  const int code = result(content);
  std::fflush(stdout);
  return std::optional<int>(code);
}

Result<> ControlText::progress(const JsonDom& tree) {
  const std::string counts = counts_text(flags_.command, tree);
  const std::string reason = shown_text(tree["waiting"].text());
  const auto now = std::chrono::steady_clock::now();
  if (std::exchange(counts_, counts) != counts) waiting_since_.reset();
  if (!flags_.json) {
    progress_.show(reason.empty() ? counts : counts + ", waiting: " + reason,
                   !reason.empty() && !std::exchange(reason_shown_, true));
  }
  if (reason.empty() || flags_.command == "reload") return {};  // The relay limits a reload itself.
  waiting_since_ = waiting_since_.value_or(now);
  const std::chrono::seconds limit(flags_.timeout_seconds);
  if (limit.count() == 0 || now - *waiting_since_ < limit) return {};
  // A record that the producer has taken cannot be called back, so a retry outlives its command.
  const bool continues = flags_.command.starts_with("dead-letters.") && tree.has("sent");
  return fail(ErrorKind::transient,
              fmt::format("no progress for {} s ({}): {}", limit.count(), counts, reason),
              continues ? "nothing is lost: the running relay finishes this retry when it can, and "
                          "\"outrider dead-letters list\" shows what is left"
                        : "nothing is lost: run the command again when that is resolved, or wait "
                          "longer with --timeout",
              "COMMAND_TIMEOUT");
}

void ControlText::row(const JsonDom& tree) {
  if (flags_.command == "dead-letters.show") {
    std::fputs(letter_text(tree, flags_.letters.full).c_str(), stdout);
    return;
  }
  std::string out;
  if (!std::exchange(head_shown_, true)) {
    for (const Column& column : kColumns) {
      out += table_cell(column.head, column.width);
    }
    out += "\n";
  }
  for (const Column& column : kColumns) {
    const std::string text = tree[column.member].text();
    out += table_cell(column.width > 0 ? shown_start(text, kCellBytesMax) : shown_text(text),
                      column.width);
  }
  out.erase(out.find_last_not_of(' ') + 1);
  std::puts(out.c_str());
}

int ControlText::result(const JsonDom& tree) {
  if (flags_.command == "dead-letters.cancel") {
    if (!flags_.json) std::puts(cancel_text(tree).c_str());
    return kExitOk;
  }
  if (flags_.command.starts_with("dead-letters.")) {
    return letters_result(tree);
  }
  if (flags_.command == "republish") {
    return republish_result(tree);
  }
  if (flags_.command == "restart") {
    return restart_result(tree);
  }
  if (flags_.command == "reload") {
    std::fputs(flags_.json ? "" : reload_text(tree).c_str(), stdout);
    return parse_number<int>(tree["exit_code"].text()).value_or(kExitFatal);
  }
  if (flags_.json) {
    return kExitOk;
  }
  if (flags_.command == "status") {
    std::fputs(status_text(tree, advice_).c_str(), stdout);
    return kExitOk;
  }
  if (flags_.command.starts_with("gaps.")) {
    const auto text = flags_.command == "gaps.list" ? gap_list_text : accepted_gaps_text;
    std::fputs(advice_.complete(text(tree)).c_str(), stdout);
    return kExitOk;
  }
  if (flags_.command == "skip") {
    std::printf("event %s %s\n", shown_text(tree["event_id"].text()).c_str(),
                tree["skipped"].is_true()
                    ? "is now a dead letter"
                    : "left by itself before it could be skipped; see outrider trace");
    return kExitOk;
  }
  if (flags_.command == "log-level") {
    std::printf("the log level is %s\n", tree["level"].text().c_str());
    return kExitOk;
  }
  for (const JsonDom& pipeline : tree["pipelines"].elements()) {
    std::printf("pipeline %s %s\n", shown_text(pipeline["name"].text()).c_str(),
                advice_.complete(pause_text(pipeline)).c_str());
  }
  return kExitOk;
}

int ControlText::restart_result(const JsonDom& tree) const {
  const std::vector<JsonDom> pipelines = tree["pipelines"].elements();
  std::string out = pipelines.empty() ? "no pipeline has failed\n" : "";
  int code = kExitOk;
  for (const JsonDom& pipeline : pipelines) {
    out += "pipeline " + shown_text(pipeline["name"].text()) +
           " restarted: " + (pipeline["ready"].is_true() ? "ready, " : "NOT READY, ") +
           shown_text(pipeline["reason"].text()) + "\n";
    if (code == kExitOk) {
      code = parse_number<int>(pipeline["exit_code"].text()).value_or(kExitFatal);
    }
  }
  std::fputs(flags_.json ? "" : out.c_str(), stdout);
  return code;
}

int ControlText::republish_result(const JsonDom& tree) const {
  const bool known = !tree["matched"].text().empty();
  const std::string rows = known ? counted(tree["matched"], "row", "rows") : "";
  if (!flags_.json && flags_.letters.dry_run) {
    std::printf("%s\n", known ? (rows + " would be sent (--dry-run)").c_str()
                              : "too many rows to be counted in a few seconds (--dry-run)");
  }
  if (flags_.republish.missing) {
    std::fputs(
        "outrider: --missing leaves out rows from before the receipts began; if \"outrider "
        "gaps list\" keeps showing a gap, follow its advice before you accept it\n",
        stderr);
  }
  if (flags_.letters.dry_run) return kExitOk;
  const std::string refused = tree["refused"].text();
  if (!flags_.json) {
    std::printf("republished %s\n", counted(tree["delivered"], "event", "events").c_str());
  }
  if (!flags_.json && tree.has("parked")) {
    std::printf("stored %s behind the dead letters of their keys, to be sent after those\n",
                counted(tree["parked"], "event", "events").c_str());
  }
  if (!flags_.json && refused != "0") {
    std::printf("%s could not be sent; the relay's log has their ids and the reasons\n",
                refused.c_str());
  }
  const RepublishFlags& asked = flags_.republish;
  const std::size_t ids = std::set(asked.ids.begin(), asked.ids.end()).size();
  const auto found = parse_number<std::size_t>(tree[known ? "matched" : "sent"].text()).value_or(0);
  // Another filter may be meant to leave out some of the ids.
  const bool narrowed = !(asked.where + asked.table + flags_.since + flags_.until).empty();
  const bool lacks_ids = found < ids && (found == 0 || !narrowed);
  if (lacks_ids) {
    std::fprintf(stderr,
                 "outrider: no matching outbox row for %zu of %zu ids; a row that was deleted "
                 "cannot be republished, nor one that the filter leaves out\n",
                 ids - found, ids);
  }
  if (refused != "0") return kExitPoison;
  return lacks_ids ? kExitUsage : kExitOk;
}

int ControlText::letters_result(const JsonDom& tree) const {
  const bool none = tree["matched"].text() == "0";
  int code = tree.has("refused") && tree["refused"].text() != "0" ? kExitPoison : kExitOk;
  if (flags_.command == "dead-letters.show") {
    if (none) {
      std::fputs("outrider: there is no such dead letter; see outrider dead-letters list\n",
                 stderr);
    }
    return none ? kExitUsage : kExitOk;
  }
  const LetterFlags& asked = flags_.letters;
  const std::size_t numbers = std::set(asked.numbers.begin(), asked.numbers.end()).size();
  const auto found = parse_number<std::size_t>(tree["matched"].text()).value_or(0);
  if (flags_.command == "dead-letters.retry" && !asked.dry_run && found < numbers) {
    std::fprintf(stderr,
                 "outrider: no matching dead letter for %zu of %zu numbers; see outrider "
                 "dead-letters list\n",
                 numbers - found, numbers);
    if (code == kExitOk) code = kExitUsage;
  }
  if (tree["cancelled"].is_true()) {
    std::fputs(
        "outrider: the command was cancelled; the other dead letters stay, and automatic retries, "
        "if on, still apply to them\n",
        stderr);
    code = kExitFatal;
  }
  if (flags_.json) {
    return code;
  }
  if (none && !tree.has("sent")) {
    std::fputs("no dead letters found\n", stdout);
    if (flags_.command == "dead-letters.discard" && flags_.letters.numbers.empty()) {
      std::fputs("outrider: an event that only waits in a parked key is discarded by its number\n",
                 stderr);
    }
  } else if (flags_.letters.dry_run || flags_.command == "dead-letters.list") {
    std::printf("%s%s\n", letters_counted(tree["matched"]).c_str(),
                flags_.letters.dry_run ? ", nothing was changed (--dry-run)" : "");
  } else if (tree.has("queued")) {
    std::printf("%s queued for the next poll, with the attempts reset\n",
                letters_counted(tree["queued"]).c_str());
  } else if (tree.has("discarded")) {
    std::printf("discarded %s\n", letters_counted(tree["discarded"]).c_str());
    if (tree["replayable"].is_true()) {
      std::fputs(
          "outrider: a replay of the WAL can bring these events back; to make later discards "
          "final, run \"outrider init --only relays --apply\" on the dead letters' database\n",
          stderr);
    }
  } else {
    std::fputs(advice_.complete(retry_text(tree)).c_str(), stdout);
  }
  return code;
}

}  // namespace outrider
