#include "postgres/checkpoints/checkpoint_commands.h"

#include <chrono>
#include <string>
#include <utility>

#include "core/checkpoint/position_record.h"

namespace outrider {
namespace {

/// How long to watch a checkpoint for writes before treating it as unused. A busy relay writes its
/// checkpoint about once a second.
constexpr std::chrono::seconds kCheckpointWatch{3};

Result<bool> has_checkpoint_table(SqlSession& session) {
  OUTRIDER_TRY(const CheckpointTableFacts facts, read_checkpoint_facts(session));
  if (facts.has_table && !facts.may_use) {
    OUTRIDER_TRY(validate_checkpoint_facts(facts));
  }
  return facts.has_table;
}

tl::unexpected<Error> checkpoint_in_use(const SlotIdentity& slot, const std::string& how) {
  return fail(ErrorKind::configuration,
              "the position of slot \"" + slot.slot + "\" in database \"" + slot.database + "\" " +
                  how + ": nothing was forgotten",
              "if two servers share these names, give this one a source.name and forget nothing; "
              "if the relay of the old server is gone for good, add --force",
              "POSITION_IN_USE");
}

}  // namespace

Result<CheckpointTableFacts> read_checkpoint_facts(SqlSession& session) {
  OUTRIDER_TRY(const QueryResult rows, session.query(checkpoint_facts_sql()));
  return take_checkpoint_facts(rows);
}

Result<> check_checkpoint_table(SqlSession& session) {
  OUTRIDER_TRY(const CheckpointTableFacts facts, read_checkpoint_facts(session));
  OUTRIDER_TRY(validate_checkpoint_facts(facts));
  if (!facts.read_only) return {};
  return fail(ErrorKind::configuration,
              "the checkpoint table in database \"" + facts.database +
                  "\" cannot be written: the server is read-only",
              "set delivery.checkpoint_dsn to a database that can be written", "25006");
}

Result<std::optional<StoredPosition>> read_checkpoint(SqlSession& session, const SlotIdentity& slot,
                                                      std::string_view source_name) {
  OUTRIDER_TRY(const bool has_table, has_checkpoint_table(session));
  if (!has_table) return std::nullopt;
  OUTRIDER_TRY(const QueryResult rows, session.query(load_checkpoint_sql(slot, source_name)));
  OUTRIDER_TRY(LoadedCheckpoint loaded, take_loaded_checkpoint(rows, slot, source_name));
  return std::move(loaded.stored);
}

Result<> check_checkpoint_unused(SqlSession& session, const SlotIdentity& slot,
                                 std::string_view source_name) {
  OUTRIDER_TRY(const bool has_table, has_checkpoint_table(session));
  if (!has_table) return {};
  const std::string load = load_checkpoint_sql(slot, source_name);
  OUTRIDER_TRY(const QueryResult before, session.query(load));
  const Result<LoadedCheckpoint> loaded = take_loaded_checkpoint(before, slot, source_name);
  // Skip the in-use check if the checkpoint is missing or unreadable. Also skip it for the fallback
  // row that has no source.name, because forget_checkpoint() does not clear that row.
  if (!loaded || !loaded->stored || loaded->revision.writer.empty()) return {};
  const StoredPosition& stored = *loaded->stored;
  const std::string& system = stored.identity.system_id;
  // A running relay stores a position ahead of its flushed LSN, and a clean shutdown stores exactly
  // that LSN. So a position that is ahead means that the relay still runs or was killed.
  if (stored.point.lsn > stored.flushed && !slot.system_id.empty() && system != slot.system_id) {
    return checkpoint_in_use(slot, "belongs to another server (system identifier " + system +
                                       "), whose relay runs or was killed");
  }
  OUTRIDER_TRY(session.pause(kCheckpointWatch));
  OUTRIDER_TRY(const QueryResult after, session.query(load));
  if (after.rows == before.rows) return {};
  return checkpoint_in_use(slot, "is still being written, by a relay of system " + system);
}

Result<bool> amend_checkpoint(SqlSession& session, const SlotIdentity& slot,
                              std::string_view source_name,
                              const std::function<bool(StoredPosition&)>& amendment) {
  OUTRIDER_TRY(const bool has_table, has_checkpoint_table(session));
  if (!has_table) return true;
  OUTRIDER_TRY(QueryResult rows, session.query(load_checkpoint_sql(slot, source_name)));
  OUTRIDER_TRY(LoadedCheckpoint loaded, take_loaded_checkpoint(rows, slot, source_name));
  if (!loaded.stored || !amendment(*loaded.stored)) return true;
  const StoredPosition& position = *loaded.stored;
  const std::string record = encode_position(position, position.written_at.value_or(WallTime()));
  const CheckpointRevision next{position.writer, loaded.revision.number + 1};
  OUTRIDER_TRY(
      rows, session.query(write_checkpoint_sql(slot, source_name, record, next, loaded.revision)));
  return !rows.rows.empty();
}

Result<> forget_checkpoint(SqlSession& session, const SlotIdentity& slot,
                           std::string_view source_name) {
  OUTRIDER_TRY(const bool has_table, has_checkpoint_table(session));
  if (has_table) {
    OUTRIDER_TRY(session.query(forget_checkpoint_sql(slot, source_name)));
  }
  return {};
}

}  // namespace outrider
