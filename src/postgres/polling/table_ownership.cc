#include "postgres/polling/table_ownership.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"

namespace outrider {
namespace {

/// The row itself names the shared table, and a pipeline may list thousands of others.
PipelineProfile polled_profile(const PipelineConfig& config) {
  PipelineProfile profile = PipelineProfile::of(config);
  profile.selection = {};
  profile.keys.clear();
  profile.awaited_slot = config.source.slot;
  profile.has_named_marks = config.source.polling.is_named();
  return profile;
}

std::optional<PipelineProfile> owner_in(const QueryResult& owners, std::size_t row) {
  return PipelineProfile::read(JsonDom::parse(owners.text(row, "profile")).value_or(JsonDom()));
}

}  // namespace

TableOwnership::TableOwnership(const PipelineConfig& config) : profile_(polled_profile(config)) {
  if (!config.cleanup.file_pipelines) return;
  for (const PipelineConfig& each : *config.cleanup.file_pipelines) {
    if (each.name != config.name && each.source.mode == SourceMode::polling) {
      of_file_.push_back(polled_profile(each));
    }
  }
}

std::string TableOwnership::owners_sql(const std::vector<QualifiedName>& tables) {
  const auto literal = [](const auto& table) { return quote_literal(quote_table_name(table)); };
  return fmt::format(
      "SELECT name, profile FROM outrider.owners "
      "WHERE kind = 'table' AND name = ANY (ARRAY[{}]::text[])",
      join(tables, ", ", literal));
}

Result<> TableOwnership::judge(const QueryResult& owners) const {
  for (std::size_t row = 0; row < owners.rows.size(); ++row) {
    const std::optional<PipelineProfile> owner = owner_in(owners, row);
    const std::string objection = owner ? objection_to(profile_, {}, *owner) : "";
    if (objection.empty()) continue;
    // A table may move from one pipeline of a file to another.
    const auto has_given_it = [&owner](const PipelineProfile& each) {
      return each.name == owner->name && objection_to(each, {}, *owner).empty();
    };
    if (std::ranges::any_of(of_file_, has_given_it)) continue;
    const std::string table = owners.text(row, "name");
    return fail(other_owner_error(
        "polled table " + table, *owner, objection,
        "give this pipeline its own table in outbox.tables, or give both pipelines source.mode: "
        "wal and a source.slot each; if it is to replace the owner, stop the owner's relays and "
        "run " +
            release_owner_sql("table", table)));
  }
  return {};
}

std::optional<std::string> TableOwnership::claim_sql(const QualifiedName& table,
                                                     const QueryResult& owners) {
  const std::string name = quote_table_name(table);
  std::optional<std::string> seen;
  differences_.clear();
  for (std::size_t row = 0; row < owners.rows.size(); ++row) {
    if (owners.text(row, "name") != name) continue;
    seen = owners.value(row, "profile");
    const std::optional<PipelineProfile> owner = owner_in(owners, row);
    if (owner && claimed_.contains(table)) differences_ = profile_.differences(*owner);
  }
  const std::string profile = profile_.encode();
  if (seen == profile) return std::nullopt;
  return fmt::format(
      R"(SET TRANSACTION READ WRITE, ISOLATION LEVEL READ COMMITTED;
SET LOCAL synchronous_commit = off;
INSERT INTO outrider.owners AS o (kind, name, profile) VALUES ('table', {name}, {profile})
ON CONFLICT (kind, name) DO UPDATE SET profile = excluded.profile
WHERE o.profile IS NOT DISTINCT FROM {seen}
RETURNING 1)",
      fmt::arg("name", quote_literal(name)), fmt::arg("profile", quote_literal(profile)),
      fmt::arg("seen", seen ? quote_literal(*seen) : "NULL"));
}

}  // namespace outrider
