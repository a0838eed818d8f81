#include "commands/shared/losses/kept_gaps.h"

#include <algorithm>
#include <chrono>
#include <functional>

#include "commands/shared/database/admin_session.h"
#include "postgres/gaps/stored_gaps.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/schema/receipt_state.h"

namespace outrider {
namespace {

constexpr char kKeptGapsName[] = "outrider_forget_position";

/// The gaps keep their numbers, unless they come from several books.
std::string text_of_gaps(const std::vector<Gap>& gaps) {
  StoredGaps stored{0, gaps};
  for (Gap& gap : stored.gaps) {
    gap.number = stored.last_number = std::max(gap.number, stored.last_number + 1);
  }
  return stored.encode();
}

}  // namespace

Result<std::vector<Gap>> read_kept_gaps(SqlSession& session, const std::string& slot) {
  OUTRIDER_TRY(QueryResult rows, session.query("SELECT 1 WHERE " + receipts_usable_sql()));
  if (!rows.rows.empty()) {
    OUTRIDER_TRY(rows, session.query(load_position_sql(slot, false)));
  }
  return StoredGaps::decode(rows.rows.empty() ? "" : rows.text(0, "kept_gaps")).gaps;
}

Result<bool> keep_gaps_with_receipts(SqlSession& session, const std::string& slot,
                                     const std::vector<Gap>& gaps) {
  OUTRIDER_TRY(const ReceiptState state,
               read_receipt_state(std::bind_front(&SqlSession::query, &session), slot));
  if (!state.is_registered || !state.is_writable) return false;
  OUTRIDER_TRY(session.query(keep_gaps_sql(slot, text_of_gaps(gaps))));
  return true;
}

Result<bool> keep_gaps_in_checkpoint(SqlSession& session, const PipelineConfig& pipeline,
                                     CheckpointPlace& place, const std::vector<Gap>& gaps) {
  OUTRIDER_TRY(const ServerFacts server, read_server(session, kKeptGapsName, pipeline.source.slot));
  const std::optional<SlotFacts>& slot = server.slot;
  if (!slot || slot->is_invalidated() || slot->database != server.database) return false;
  OUTRIDER_TRY(const auto sender, open_dsn(pipeline.source.dsn, {.application_name = kKeptGapsName,
                                                                 .replication = true}));
  OUTRIDER_TRY(const QueryResult rows, sender->query("IDENTIFY_SYSTEM"));
  StoredPosition adopted;
  adopted.identity = {rows.text(0, "systemid"), server.database, pipeline.source.slot,
                      static_cast<std::uint32_t>(rows.number(0, "timeline").value_or(0))};
  adopted.identity.hosts = sender->hosts();
  adopted.flushed = adopted.point.lsn = slot->confirmed_flush_lsn;
  adopted.written_at = std::chrono::floor<std::chrono::seconds>(SystemClock().now().wall);
  CatalogState catalog;
  catalog.gaps = text_of_gaps(gaps);
  adopted.catalog = catalog.encode();
  bool is_replaced = false;
  OUTRIDER_TRY(place.amend(adopted.identity, [&](StoredPosition& stored) {
    // With a lower tenure, the record would count as the late one of a former holder.
    adopted.writer = stored.writer;
    adopted.tenure = stored.tenure;
    stored = adopted;
    return is_replaced = true;
  }));
  return is_replaced;
}

Result<Gap> gap_of_lost_slot(SqlSession& session, const Damage& damage, bool rows_may_be_gone) {
  OUTRIDER_TRY(const QueryResult rows,
               session.query(
                   "SELECT (pg_catalog.date_part('epoch', pg_catalog.now()) * 1e6)::bigint AS us"));
  const WallTime now(std::chrono::microseconds(rows.number(0, "us").value_or(0)));
  return Gap{.table = "",
             .from = std::min(damage.contents.delivered_until, now),
             .until = now,
             .found_at = now,
             .cause = damage.slot_loss,
             .rows_may_be_gone = rows_may_be_gone};
}

}  // namespace outrider
