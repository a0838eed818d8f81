#include "postgres/client/sql_text.h"

namespace outrider {

namespace {

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f'; }

}  // namespace

std::string quote_literal(std::string_view text) {
  if (text.find('\\') == std::string_view::npos) return quote_doubling(text, '\'');
  return " E" + quote_doubling(replace_all(text, "\\", "\\\\"), '\'');
}

std::string quote_replication_literal(std::string_view text) { return quote_doubling(text, '\''); }

std::string set_for_transaction_sql(std::string_view name, std::string_view value_sql) {
  return "pg_catalog.set_config(" + quote_literal(name) + ", (" + std::string(value_sql) +
         ")::text, true)";
}

std::string quote_always(std::string_view name) { return quote_doubling(name, '"'); }

std::vector<std::string> split_setting_list(std::string_view text) {
  std::vector<std::string> items;
  std::string item;
  bool in_quotes = false;
  bool was_quoted = false;
  std::size_t kept = 0;  // Length up to which trailing blanks belong to the item.
  const auto finish = [&] {
    item.resize(kept);
    if (was_quoted || !item.empty()) {
      items.push_back(item);
    }
    item.clear();
    was_quoted = false;
    kept = 0;
  };
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      const bool doubled = in_quotes && i + 1 < text.size() && text[i + 1] == '"';
      if (!doubled) {
        in_quotes = !in_quotes;
        was_quoted = true;
        kept = item.size();
        continue;
      }
      ++i;
    } else if (!in_quotes && c == ',') {
      finish();
      continue;
    } else if (!in_quotes && is_blank(c)) {
      if (!item.empty()) {
        item += c;
      }
      continue;
    }
    item += c;
    kept = item.size();
  }
  finish();
  return items;
}

std::string table_tree_sql(std::string_view root_oid) {
  return "ARRAY(WITH RECURSIVE table_tree(relid) AS (SELECT " + std::string(root_oid) +
         "::pg_catalog.oid UNION SELECT pg_catalog.unnest(ARRAY(SELECT inhrelid FROM "
         "pg_catalog.pg_inherits WHERE inhparent = relid)) FROM table_tree) "
         "SELECT relid FROM table_tree)";
}

}  // namespace outrider
