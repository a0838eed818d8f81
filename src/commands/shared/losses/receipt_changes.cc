#include "commands/shared/losses/receipt_changes.h"

#include <algorithm>
#include <functional>

#include "postgres/schema/receipt_state.h"

namespace outrider {
namespace {

Result<bool> run_if_registered(SqlSession& session, const std::string& slot,
                               const std::string& sql) {
  OUTRIDER_TRY(const ReceiptState state,
               read_receipt_state(std::bind_front(&SqlSession::query, &session), slot));
  if (!state.is_registered || !state.is_writable) return false;
  OUTRIDER_TRY(session.query(sql));
  return true;
}

}  // namespace

Result<> restart_receipts(SqlSession& session, const std::string& slot) {
  OUTRIDER_TRY(run_if_registered(session, slot, restart_receipts_sql(slot)));
  return {};
}

Result<> restart_stale_receipts(SqlSession& session, const std::string& slot) {
  OUTRIDER_TRY(const ReceiptState state,
               read_receipt_state(std::bind_front(&SqlSession::query, &session), slot));
  if (std::ranges::any_of(state.tables, &RegisteredTable::is_current)) return {};
  return restart_receipts(session, slot);
}

Result<bool> end_receipts(SqlSession& session, const std::string& slot) {
  return run_if_registered(session, slot, unregister_pipeline_sql(slot));
}

}  // namespace outrider
