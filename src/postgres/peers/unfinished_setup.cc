#include "postgres/peers/unfinished_setup.h"

#include <fmt/core.h>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

std::string owners_row_sql(const char* kind, const SourceConfig& source) {
  return fmt::format("FROM outrider.owners WHERE kind = '{}' AND name = {}", kind,
                     quote_literal(source.slot));
}

}  // namespace

bool leaves_older_rows_open(const PipelineConfig& pipeline) {
  return may_want_older_rows(pipeline) && !pipeline.source.names_snapshot;
}

// A connector's file has made this choice already.
bool may_want_older_rows(const PipelineConfig& pipeline) {
  const SourceConfig& source = pipeline.source;
  return source.mode == SourceMode::wal && pipeline.route.router != RouterKind::debezium &&
         !source.create_slot && (!source.names_snapshot || source.snapshot != SnapshotMode::never);
}

std::string slot_was_read_sql(const SourceConfig& source) {
  return "SELECT 1 " + owners_row_sql("slot", source);
}

std::string unfinished_setup_sql(const SourceConfig& source) {
  return fmt::format("SELECT 1 {} AND NOT EXISTS ({})", owners_row_sql("set-up", source),
                     slot_was_read_sql(source));
}

std::string begin_setup_sql(const SourceConfig& source) {
  return fmt::format("INSERT INTO outrider.owners VALUES ('set-up', {}) ON CONFLICT DO NOTHING",
                     quote_literal(source.slot));
}

std::string finish_setup_sql(const SourceConfig& source) {
  return "DELETE " + owners_row_sql("set-up", source);
}

Error unfinished_setup_error(const SourceConfig& source) {
  return transient(
      "the set-up of replication slot \"" + source.slot +
          "\" is not finished, so the outbox may have rows that the slot does not see; nothing "
          "is sent yet, and the slot keeps new events",
      "unless it is still running, run \"outrider init --apply\" again");
}

}  // namespace outrider
