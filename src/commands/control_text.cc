#include "commands/control_text.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>

#include "commands/reload_text.h"
#include "commands/status_text.h"
#include "outrider/base/exit_code.h"
#include "outrider/base/parse_number.h"
#include "outrider/base/utf8.h"

namespace outrider {
namespace {

struct Column {
  const char* head;
  const char* member;
  std::size_t width;
};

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

std::string padded(std::string text, std::size_t width) {
  const std::size_t columns = count_characters(text);  // Of a terminal, roughly.
  if (width > 0) {
    text.append(columns + 2 > width ? 2 : width - columns, ' ');
  }
  return text;
}

std::string line_of(const char* name, const std::string& value) {
  return "  " + padded(name, 20) + value + "\n";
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
std::string bytes_text(const JsonDom& bytes) {
  if (bytes.has("hex")) {
    return "hex " + bytes["hex"].text();
  }
  return bytes.has("text") ? shown_lines(bytes["text"].text()) : "null";
}

/// One line for each [name, bytes].
std::string pairs_text(const char* label, const JsonDom& pairs) {
  std::string out;
  for (const JsonDom& each : pairs.elements()) {
    if (const std::vector<JsonDom> pair = each.elements(); pair.size() == 2) {
      out += line_of(label, shown_text(pair[0].text()) + ": " + bytes_text(pair[1]));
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

ErrorKind kind_of(const std::string& word) {
  for (ErrorKind kind : {ErrorKind::transient, ErrorKind::configuration, ErrorKind::poison}) {
    if (word == to_string(kind)) {
      return kind;
    }
  }
  return ErrorKind::fatal;
}

}  // namespace

std::string shown_text(const std::string& text) {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; };
  // U+0080 to U+009F begin with this byte; json_quoted tells them from the rest.
  const bool plain = is_utf8(text) && std::none_of(text.begin(), text.end(), is_control) &&
                     text.find('\xC2') == std::string::npos;
  if (plain) {
    return text;
  }
  const std::string quoted = json_quoted(text);
  return quoted.substr(1, quoted.size() - 2);
}

std::string letter_text(const JsonDom& letter) {
  static constexpr std::array<std::pair<const char*, const char*>, 14> kLines = {{
      {"number", "number"},
      {"reason", "reason"},
      {"message", "message"},
      {"code", "code"},
      {"attempts", "attempts"},
      {"failed at", "failed_at"},
      {"retry after", "retry_after"},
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
    return out + pairs_text("header", letter["headers"]) + pairs_text("column", letter["columns"]);
  }
  if (!letter["mapped"].is_true()) {
    return out + "row as received:\n" + bytes_text(letter["raw_row"]) + "\n";
  }
  out += line_if("partition", letter["partition"]) + line_if("timestamp", letter["timestamp_ms"]);
  out += line_of("key", bytes_text(letter["key"]));
  out += pairs_text("header", letter["headers"]);
  return out + "payload:\n" + bytes_text(letter["value"]) + "\n";
}

ControlText::ControlText(std::string command, bool json, bool dry_run)
    : command_(std::move(command)),
      json_(json),
      dry_run_(dry_run),
      terminal_(isatty(STDERR_FILENO) == 1) {}

Result<std::optional<int>> ControlText::show(const std::string& line) {
  const auto members = JsonDom::parse(line).value_or(JsonDom()).members();
  if (members.size() != 1) {
    return fail(ErrorKind::fatal, "the relay's answer makes no sense",
                "use the outrider of the same version as the running relay");
  }
  const auto& [kind, content] = members.front();
  if (kind == "progress") {
    if (!json_) {
      progress(content);
    }
    return std::optional<int>();
  }
  end_progress();
  if (kind == "error") {
    // A refused configuration has a line for each problem.
    const auto shown = command_ == "reload" ? shown_lines : shown_text;
    return fail(kind_of(content["kind"].text()), shown(content["message"].text()),
                shown_text(content["hint"].text()), content["code"].text());
  }
  // The relay writes exactly {"row":…} and {"result":…}.
  const std::size_t colon = line.find(':');
  const std::string inner = line.substr(colon + 1, line.size() - colon - 2);
  if (kind == "row") {
    json_ ? static_cast<void>(std::puts(inner.c_str())) : row(content);
    return std::optional<int>();
  }
  const bool has_rows = command_ == "dead-letters.list" || command_ == "dead-letters.show";
  if (json_ && !has_rows) {
    std::puts(inner.c_str());
  }
  const int code = result(content);
  std::fflush(stdout);
  return std::optional<int>(code);
}

void ControlText::progress(const JsonDom& tree) {
  std::string text;
  if (command_ == "reload") {
    text = "reloading";
  } else if (tree.has("sent")) {
    const bool known = !tree["matched"].text().empty();
    const bool exactly = tree["matched_exactly"].is_true() || command_ == "republish";
    text = "sent " + tree["sent"].text() +
           (known ? (exactly ? " of about " : " of more than ") + tree["matched"].text() : "");
  } else if (tree.has("discarded")) {
    text = "discarded " + tree["discarded"].text();
  } else {
    text = "read " + tree["matched"].text();
  }
  if (tree.has("waiting")) {
    text += ", waiting: " + shown_text(tree["waiting"].text());
  }
  // A longer line before this one is wiped to its end.
  std::fprintf(stderr, terminal_ ? "\r%s\x1b[K" : "%s\n", text.c_str());
  std::fflush(stderr);
  progress_open_ = terminal_;
}

void ControlText::end_progress() {
  if (std::exchange(progress_open_, false)) {
    std::fputc('\n', stderr);
  }
}

void ControlText::row(const JsonDom& tree) {
  if (command_ == "dead-letters.show") {
    std::fputs(letter_text(tree).c_str(), stdout);
    return;
  }
  std::string out;
  if (!std::exchange(head_shown_, true)) {
    for (const Column& column : kColumns) {
      out += padded(column.head, column.width);
    }
    out += "\n";
  }
  for (const Column& column : kColumns) {
    out += padded(shown_text(tree[column.member].text()), column.width);
  }
  out.erase(out.find_last_not_of(' ') + 1);
  std::puts(out.c_str());
}

int ControlText::result(const JsonDom& tree) {
  if (command_.starts_with("dead-letters.")) {
    return letters_result(tree);
  }
  if (command_ == "republish") {
    return republish_result(tree);
  }
  if (command_ == "restart") {
    return restart_result(tree);
  }
  if (command_ == "reload") {
    std::fputs(json_ ? "" : reload_text(tree).c_str(), stdout);
    return parse_number<int>(tree["exit_code"].text()).value_or(kExitFatal);
  }
  if (json_) {
    return kExitOk;
  }
  if (command_ == "status") {
    std::fputs(status_text(tree).c_str(), stdout);
    return kExitOk;
  }
  if (command_ == "log-level") {
    std::printf("the log level is %s\n", tree["level"].text().c_str());
    return kExitOk;
  }
  for (const JsonDom& pipeline : tree["pipelines"].elements()) {
    std::printf("pipeline %s %s\n", shown_text(pipeline["name"].text()).c_str(),
                pipeline["paused_by_operator"].is_true() ? "is paused" : "goes on");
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
  std::fputs(json_ ? "" : out.c_str(), stdout);
  return code;
}

int ControlText::republish_result(const JsonDom& tree) const {
  const bool known = !tree["matched"].text().empty();
  const std::string rows = known ? counted(tree["matched"], "row", "rows") : "";
  if (!json_ && dry_run_) {
    std::printf("%s\n", known ? (rows + " would be sent (--dry-run)").c_str()
                              : "too many rows to be counted in a few seconds (--dry-run)");
  } else if (!json_) {
    std::printf("sent %s: %s delivered, %s could not be sent and stay in their table\n",
                counted(tree["sent"], "row", "rows").c_str(), tree["delivered"].text().c_str(),
                tree["refused"].text().c_str());
  }
  return tree.has("refused") && tree["refused"].text() != "0" ? kExitPoison : kExitOk;
}

int ControlText::letters_result(const JsonDom& tree) const {
  const bool none = tree["matched"].text() == "0";
  const int code = tree.has("refused") && tree["refused"].text() != "0" ? kExitPoison : kExitOk;
  if (command_ == "dead-letters.show") {
    if (none) {
      std::fputs("outrider: there is no dead letter of this number\n", stderr);
    }
    return none ? kExitUsage : kExitOk;
  }
  if (json_) {
    return code;
  }
  if (none && !tree.has("sent")) {
    std::fputs("nothing matches\n", stdout);
  } else if (dry_run_ || command_ == "dead-letters.list") {
    std::printf("%s%s\n", letters_counted(tree["matched"]).c_str(),
                dry_run_ ? ", nothing was changed (--dry-run)" : "");
  } else if (tree.has("queued")) {
    std::printf("%s back at the first attempt, to be sent by polling\n",
                letters_counted(tree["queued"]).c_str());
  } else if (tree.has("discarded")) {
    std::printf("discarded %s\n", letters_counted(tree["discarded"]).c_str());
  } else {
    std::printf("sent %s: %s delivered, %s refused, %s left behind a refused one\n",
                letters_counted(tree["sent"]).c_str(), tree["delivered"].text().c_str(),
                tree["refused"].text().c_str(), tree["skipped"].text().c_str());
    if (code == kExitPoison) {
      std::fputs("outrider dead-letters show NUMBER says why\n", stdout);
      std::fputs("If a setting is the cause, change it, run outrider reload, and retry.\n", stdout);
    }
  }
  return code;
}

}  // namespace outrider
