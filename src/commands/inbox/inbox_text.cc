#include "commands/inbox/inbox_text.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "base/json.h"
#include "commands/shared/terminal/shown_text.h"
#include "service/admin/health_words.h"

namespace outrider {
namespace {

constexpr std::size_t kInboxCellBytesMax = 64;
constexpr std::size_t kInboxErrorBytesMax = 300;

struct InboxColumn {
  const char* head;
  std::size_t width;
};

constexpr std::array<InboxColumn, 8> kInboxColumns = {{
    {"NUMBER", 8},
    {"CONSUMER", 16},
    {"STATE", 8},
    {"AGE", 13},
    {"TYPE", 20},
    {"KEY", 20},
    {"TRIES", 7},
    {"ERROR", 0},
}};

constexpr std::array<std::string_view, 7> kInboxNumberColumns = {
    "number",        "waits_for",     "attempts",   "partition",
    "record_offset", "payload_bytes", "age_seconds"};

std::string inbox_error_cell(const QueryResult& letters, std::size_t row) {
  std::string text = shown_start(letters.text(row, "error"), kInboxErrorBytesMax);
  if (const std::optional<std::string>& code = letters.value(row, "error_code")) {
    if (!code->empty()) text += " (" + shown_start(*code, kInboxCellBytesMax) + ")";
  }
  if (const std::optional<std::string>& earlier = letters.value(row, "waits_for")) {
    return "waits for letter " + *earlier + (text.empty() ? "" : "; " + text);
  }
  return text;
}

}  // namespace

std::string inbox_table_head() {
  std::string line;
  for (const InboxColumn& column : kInboxColumns) line += table_cell(column.head, column.width);
  return line;
}

std::string inbox_table_line(const QueryResult& letters, std::size_t row) {
  const auto cell = [&](std::string_view name) {
    return shown_start(letters.text(row, name), kInboxCellBytesMax);
  };
  const std::int64_t seconds = letters.number(row, "age_seconds").value_or(0);
  const std::string age = seconds < 1 ? "0 s" : duration_words(static_cast<double>(seconds));
  const std::array<std::string, kInboxColumns.size()> cells = {
      cell("number"),     cell("consumer"), cell("state"),    age,
      cell("event_type"), cell("key"),      cell("attempts"), inbox_error_cell(letters, row)};
  std::string line;
  for (std::size_t i = 0; i < cells.size(); ++i) {
    line += table_cell(cells[i], kInboxColumns[i].width);
  }
  line.erase(line.find_last_not_of(' ') + 1);
  return line;
}

std::string inbox_json_line(const QueryResult& letters, std::size_t row) {
  JsonWriter json;
  json.open_object();
  for (const std::string& name : letters.columns) {
    json.name(name);
    const std::optional<std::string>& value = letters.value(row, name);
    if (!value) {
      json.null();
    } else if (std::ranges::count(kInboxNumberColumns, name) > 0) {
      json.raw(*value);
    } else {
      json.text(*value);
    }
  }
  return json.close_object().json();
}

std::string inbox_letters_words(std::int64_t count) {
  return std::to_string(count) + (count == 1 ? " dead letter" : " dead letters");
}

}  // namespace outrider
