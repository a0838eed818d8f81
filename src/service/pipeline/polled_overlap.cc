#include "service/pipeline/polled_overlap.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "service/pipeline/file_neighbours.h"

namespace outrider {
namespace {

/// Finds a string that matches two wildcard patterns, using `filler` where both have a wildcard.
class CommonMatch {
 public:
  CommonMatch(std::string one, std::string other, char filler)
      : one_(std::move(one)), other_(std::move(other)), filler_(filler) {}

  std::optional<std::string> from(std::size_t i, std::size_t j) {
    if (i == one_.size() && j == other_.size()) return std::string();
    if (!seen_.emplace(i, j).second) return std::nullopt;
    const char a = one_[i];  // Indexing at the pattern's size() safely yields '\0'.
    const char b = other_[j];
    std::optional<std::string> rest;
    const bool both_wild = is_wild(a) && is_wild(b);
    const char next = both_wild ? filler_ : is_wild(a) ? b : a;
    // Where both patterns have `*`, emit one character so that the example table name is not empty.
    if (a == '*' && b == '*') {
      rest = from(i + 1, j);
      if (!rest) rest = from(i, j + 1);
    } else if (takes(a, next) && takes(b, next)) {
      rest = from(a == '*' ? i : i + 1, b == '*' ? j : j + 1);
    }
    if (rest) return next + *rest;
    if (a == '*') rest = from(i + 1, j);
    if (!rest && b == '*') rest = from(i, j + 1);
    return rest;
  }

 private:
  static bool is_wild(char c) { return c == '*' || c == '?'; }
  static bool takes(char token, char c) {
    return c != '\0' && (is_wild(token) ? c != '.' : token == c);
  }

  const std::string one_;
  const std::string other_;
  const char filler_;
  std::set<std::pair<std::size_t, std::size_t>> seen_;
};

/// Returns the wildcard patterns of outbox.tables as unquoted "schema.table" strings.
std::vector<std::string> wildcard_entries(const OutboxConfig& outbox) {
  std::vector<std::string> entries;
  for (const std::string& entry : outbox.tables) {
    if (!is_table_pattern(entry) || entry.starts_with('/')) continue;
    std::string plain;
    bool in_quotes = false;
    for (const char c : trim(entry, " \t")) {
      in_quotes = in_quotes != (c == '"');
      if (c != '"') plain += in_quotes ? c : to_lower(c);
    }
    entries.push_back(plain.find('.') == std::string::npos ? "public." + plain : plain);
  }
  return entries;
}

/// Builds example table names that might match the wildcard patterns of both pipelines. The caller
/// tests each name against their full table settings.
std::vector<QualifiedName> overlap_candidates(const OutboxConfig& one, const OutboxConfig& other) {
  std::vector<std::string> entries = wildcard_entries(one);
  for (std::string& entry : wildcard_entries(other)) entries.push_back(std::move(entry));
  std::vector<QualifiedName> names;
  for (const std::string& first : entries) {
    for (const std::string& second : entries) {
      for (const char filler : {'a', '1'}) {
        const std::string name = CommonMatch(first, second, filler).from(0, 0).value_or("");
        if (const std::size_t dot = name.find('.'); dot != std::string::npos) {
          names.push_back({name.substr(0, dot), name.substr(dot + 1)});
        }
      }
    }
  }
  return names;
}

/// Names the tables that both pipelines would poll, for an error message. Returns nullopt if the
/// configuration alone shows no overlap.
std::optional<std::string> shared_tables(const OutboxConfig& one, const OutboxConfig& other) {
  const Result<TableRule> first = TableRule::create(one);
  const Result<TableRule> second = TableRule::create(other);
  // Skip invalid table settings here, because check_pipeline() reports them.
  if (!first || !second) return std::nullopt;
  const auto in_both = [&](const QualifiedName& name) {
    return first->matches(name) && second->matches(name);
  };
  for (const TableRule* rule : {&*first, &*second}) {
    if (const auto name = std::ranges::find_if(rule->names(), in_both);
        name != rule->names().end()) {
      return "outbox table " + quote_table_name(*name);
    }
  }
  for (const QualifiedName& name : overlap_candidates(one, other)) {
    if (in_both(name)) return "any table with a name such as " + quote_table_name(name);
  }
  for (const std::string& entry : one.tables) {
    if (entry.starts_with('/') && std::ranges::count(other.tables, entry) > 0 &&
        one.exclude_tables == other.exclude_tables) {
      return "the tables that match " + entry;
    }
  }
  return std::nullopt;
}

}  // namespace

Result<> check_polled_tables_apart(const Config& config) {
  std::vector<std::pair<const PipelineConfig*, std::string>> earlier;
  for (const PipelineConfig& pipeline : config.pipelines) {
    if (pipeline.source.mode != SourceMode::polling || pipeline.source.dsn.empty()) continue;
    const std::string address = database_address(comparable_conninfo(pipeline));
    for (const auto& [other, its_address] : earlier) {
      if (its_address != address) continue;
      if (const auto shared = shared_tables(other->outbox, pipeline.outbox)) {
        return fail(polled_twice(other->name, pipeline.name, *shared));
      }
    }
    earlier.emplace_back(&pipeline, address);
  }
  return {};
}

std::list<PollingClaim> claim_polled_tables(const Config& config) {
  std::list<PollingClaim> claims;
  for (const PipelineConfig& pipeline : config.pipelines) {
    const Result<TableRule> rule = TableRule::create(pipeline.outbox);
    if (pipeline.source.mode == SourceMode::polling && rule) {
      claims.emplace_back(pipeline.name, *rule, comparable_conninfo(pipeline)).announce();
    }
  }
  return claims;
}

}  // namespace outrider
