// What a fake server answers about a polled table in the shipped layout.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "postgres/polling/polling_sql.h"

namespace outrider {

inline std::vector<ColumnTraits> shipped_polled_columns() {
  return {{"id", kUuidOid},
          {"aggregate_type", kTextOid},
          {"aggregate_id", kTextOid},
          {"event_type", kTextOid},
          {"payload", kJsonbOid},
          {"attempts", kInt4Oid},
          {"processed_at", kTimestamptzOid},
          {.name = "number", .type = kInt8Oid, .is_serial = true, .sequence_cache = 1},
          {"retry_after", kTimestamptzOid}};
}

/// The answer to polled_table_sql().
inline QueryResult polled_column_rows(const std::vector<ColumnTraits>& columns) {
  QueryResult rows{
      {"number", "listed_children", "partitioned", "readable", "attname", "atttypid", "atttypmod",
       "key_position", "base_type", "base_typmod", "not_null", "has_default", "is_serial",
       "is_unique", "is_checked", "shape", "default_value", "labels", "cache"},
      {}};
  const auto flag = [](bool is) { return is ? "t" : "f"; };
  for (const ColumnTraits& column : columns) {
    const std::string type = std::to_string(column.type);
    const std::string typmod = std::to_string(column.typmod);
    rows.rows.push_back({"0", "", "f", "t", column.name, type, typmod,
                         column.name == "id" ? "1" : "", type, typmod, flag(column.not_null),
                         flag(column.has_default), flag(column.is_serial), flag(column.is_unique),
                         flag(column.is_checked), "1", column.default_value, std::nullopt,
                         std::to_string(column.sequence_cache)});
  }
  return rows;
}

inline Result<PolledTable> polled_table_of(const std::vector<ColumnTraits>& columns,
                                           const SourceConfig& source) {
  PipelineConfig pipeline;
  pipeline.source = source;
  return take_polled_table(polled_column_rows(columns), {"public", "outbox"}, pipeline);
}

/// The answer to polling_facts_sql() where all is well.
inline QueryResult polling_fact_rows(int backend_pid) {
  return {{"pid", "recovery", "may_mark", "has_index", "has_refused", "hides_rows", "may_note",
           "has_emit_message", "may_identify", "encoding", "database", "relative_schema",
           "relative_table", "keeps_owners", "emit_deletes", "keeps_discards"},
          {{std::to_string(backend_pid), "f", "t", "t", "t", "f", "f", "f", "t", "UTF8", "db",
            "public", "outbox", "f", "f", "f"}}};
}

/// The answer to PollingSql::take(). The row with the id n lies at (0,n).
inline QueryResult taken_rows(const std::string& relation, const std::vector<int>& ids) {
  QueryResult rows{{"c0", "c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8", kPolledState,
                    kPolledFound, kPolledVersion, kPolledRelation, kPolledRelationOid,
                    kPolledRootOid, kPolledTid, kPolledQueue, kPolledAttempts, kPolledSince},
                   {}};
  for (const int id : ids) {
    rows.rows.push_back({std::to_string(id), "", "", "", "", "", "", "", "", "0/0", "1", "5",
                         relation, "99", "99", "(0," + std::to_string(id) + ")", "7", "0", "0"});
  }
  if (ids.empty()) rows.rows.emplace_back(rows.columns.size());
  return rows;
}

}  // namespace outrider
