// docs/reference/debezium.md, made from the table of keys.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/markdown.h"
#include "formats/debezium/connector_import.h"
#include "formats/debezium/import/connector_keys.h"

namespace outrider {

extern const std::string_view kDebeziumPage;  // debezium.md.in

namespace {

std::string handling_text(const KeyRule& rule) {
  std::string bin(to_string(rule.bin));
  // The page explains an ignored key only if it can cause a warning; check-config explains all.
  if (rule.bin == kIgnored && rule.take == nullptr) return bin;
  if (!rule.note.empty()) return bin + ": " + std::string(rule.note);
  return bin + ": " +
         markdown::code(rule.form == KeyForm::property ? "debezium.properties" : rule.to);
}

std::string key_table(const KeySection& section) {
  // Keys that are handled alike share a row.
  struct Row {
    std::string keys;
    std::string handling;
  };
  std::vector<Row> rows;
  for (const KeyRule& rule : section.rules) {
    const std::string key = markdown::code(std::string(section.prefix) + std::string(rule.key));
    const std::string handling = handling_text(rule);
    const auto same = std::ranges::find(rows, handling, &Row::handling);
    if (same == rows.end()) {
      rows.push_back({key, handling});
    } else {
      same->keys += ", " + key;
    }
  }
  std::string table = markdown::head({"keys", "handling"});
  for (const Row& row : rows) table += markdown::row({row.keys, row.handling});
  return table;
}

}  // namespace

std::string debezium_markdown() {
  std::string page(kDebeziumPage);
  for (const KeySection& section : key_sections()) {
    page = markdown::fill(page, section.name, key_table(section));
  }
  return page;
}

}  // namespace outrider
