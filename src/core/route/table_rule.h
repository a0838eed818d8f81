// TableRule decides which tables are outboxes, from outbox.tables and outbox.exclude_tables.
//
// An entry is a name, a name with the wildcards `*` and `?`, or a /regular expression/. All
// patterns become one expression that PCRE2 and PostgreSQL read alike, so the relay, its catalog
// queries and the event trigger agree on every table. Copies share the compiled expression. Thread:
// loop. Errors: create() returns `configuration` and names the entry.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"

namespace outrider {

class TopicPattern;

/// Table patterns never match PostgreSQL's schemas, temporary tables or Outrider's own tables.
inline constexpr char kReservedSchemas[] =
    R"((?:pg_|(?:information_schema|outrider|outrider_ddl)\.).*)";

class TableRule {
 public:
  static Result<TableRule> create(const OutboxConfig& outbox);

  /// The tables that outbox.tables lists by exact name, in order. Each must exist, whereas a
  /// pattern may match nothing.
  const std::vector<QualifiedName>& names() const { return names_; }
  bool lists(const QualifiedName& table) const { return listed_.contains(table); }
  /// Whether the table is listed, or matches a pattern and is not excluded.
  bool matches(const QualifiedName& table) const;

  bool has_patterns() const { return !scopes_.empty(); }
  bool empty() const { return names_.empty() && !has_patterns(); }
  /// Returns all table patterns as one regex for "schema.table"; empty if there are no patterns.
  const std::string& regex() const { return regex_; }
  /// Returns a regex that covers the schemas of all matching tables; empty if there are no
  /// patterns.
  const std::string& schema_regex() const { return schema_regex_; }
  /// Returns each pattern's literal schema and table name. A part that is not literal is empty.
  const std::vector<QualifiedName>& scopes() const { return scopes_; }

 private:
  std::vector<QualifiedName> names_;
  std::set<QualifiedName> listed_;
  std::vector<QualifiedName> scopes_;
  std::string regex_;
  std::string schema_regex_;
  std::shared_ptr<TopicPattern> compiled_;
};

/// Whether an entry of outbox.tables is a pattern rather than a name. A malformed entry is neither.
bool is_table_pattern(const std::string& entry);

/// Returns what one entry matches, in the syntax of portable_regex(); nothing if it is malformed.
std::optional<std::string> table_entry_regex(const std::string& entry);

}  // namespace outrider
