// The statements on a pipeline's row in outrider.receipt_pipelines, which holds its exact position.
//
// A relay claims the row while the server shows it as the slot's holder, and its later writes
// require that claim. So a former holder cannot store a position. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/ports/receipt_store.h"
#include "postgres/client/query_result.h"
#include "postgres/preflight/wal_context.h"

namespace outrider {

/// `registers`: a pipeline without a row gets one.
std::string load_position_sql(const std::string& slot, bool registers);
/// Nothing if the pipeline has no row. Errors: a format that a later release wrote.
Result<std::optional<StoredReceipts>> take_stored_receipts(const QueryResult& rows,
                                                           const SlotIdentity& identity,
                                                           std::uint32_t selection);

/// The claim and the write each return a row if they took effect.
std::string claim_position_sql(const OpenedSlot& slot, std::string_view writer, bool anew);
std::string write_position_sql(const OpenedSlot& slot, std::string_view writer, Lsn position);

/// For a stream that has ended, and so without a claim. It takes no effect if a failover has lost
/// the `stored` position, and with it some receipts.
std::string extend_position_sql(const SlotIdentity& stream, Lsn stored, Lsn position);

/// The note takes the claim's place, so that no late write can move the position. It outlasts later
/// claims, and ends with the next position, which a relay stores only once the gap is on record.
std::string note_lost_slot_sql(const std::string& slot, Lsn position);
std::string note_replaced_slot_sql(const std::string& slot);

/// Leaves the next relay a note with these gaps, in the form of StoredGaps; empty removes it. The
/// note lasts as long as those above.
std::string keep_gaps_sql(const std::string& slot, const std::string& gaps);
/// The next relay takes the slot as it is, and the receipts go on. It reports the present rows that
/// have none, and does not send them unasked.
std::string forget_receipts_position_sql(const std::string& slot, bool is_other_server);

/// Ends with a semicolon.
std::string write_selection_sql(const std::string& slot, std::uint32_t selection);

/// The condition that a statement runs on the server from which the slot is read.
std::string same_server_sql(const OpenedSlot& slot);

}  // namespace outrider
