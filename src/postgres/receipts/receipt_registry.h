// The statements that read and maintain which pipelines and tables keep receipts.
//
// A pipeline has a row in outrider.receipt_pipelines, and each of its tables one in
// outrider.receipt_tables. The queries of the catalog lock no outbox table. The relay, `init`,
// `doctor`, `verify` and `trace` all use these functions. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"
#include "postgres/receipts/receipt_definition.h"

namespace outrider {

/// Why a pipeline with these settings cannot keep receipts, whatever delivery.receipts says.
Trouble receipts_obstacle(const PipelineConfig& config);
/// Fails if delivery.receipts is `on` in spite of such an obstacle.
Result<> check_receipts_option(const PipelineConfig& config);
/// The error of a pipeline that requires receipts, but cannot use their tables.
Error receipts_unavailable(bool on_standby);
/// Whether the pipeline uses receipts where the database has them.
bool wants_receipts(const PipelineConfig& config);
/// Whether the settings let the relay send the rows that lack a receipt by itself.
bool sends_missed_rows(const PipelineConfig& config);
/// Whether the user has asked for that. Only then is it a fault that no recovery is possible.
inline bool insists_on_recovery(const PipelineConfig& config) {
  return config.delivery.on_missed_rows == OnMissedRows::send;
}

/// A boolean expression: the three tables of sql/receipts.sql exist, and with `readable` the
/// session's role may read them. It needs no right.
std::string receipts_installed_sql(bool readable = false);
/// The same, and the server is no standby.
inline std::string receipts_usable_sql() {
  return "(NOT pg_catalog.pg_is_in_recovery() AND " + receipts_installed_sql(true) + ")";
}

/// An outbox table as the catalog has it now.
struct CandidateTable {
  QualifiedName name;
  std::string oid;
  std::optional<ReceiptDefinition> definition;
  /// Why there is no definition, such as a missing key, with the remedy.
  Trouble obstacle;
  bool is_readable = false;  ///< The session's role may read all of its rows.
  bool has_time_index = false;
  bool is_sortable = false;  ///< It has a key by which a recovery can read it.
  /// Changes when the key is converted in a way that may change its text, and so its hash.
  std::string key_types;
  /// Changes with the table's storage, and with the server's statistics of its rows, which lag.
  std::string activity;

  std::optional<ReceiptDefinition> usable_definition() const {
    return is_readable ? definition : std::nullopt;
  }
};

/// Lists the outbox tables that exist. It works without the tables of the receipts.
std::string candidate_tables_sql(const PipelineConfig& config, const TableRule& rule);
/// `config` has passed with_native_columns().
std::vector<CandidateTable> take_candidate_tables(const QueryResult& rows,
                                                  const PipelineConfig& config);

/// A row of outrider.receipt_tables.
struct RegisteredTable {
  std::string slot;
  std::string outbox;
  std::string oid;
  std::optional<ReceiptDefinition> definition;
  std::optional<Second> first_second;
  Second floor_second = kUndated;
  std::string renamed_from;
  bool is_audit_due = false;
  bool is_absent = false;
  /// False if the slot is beyond the stored position, as when a relay without receipts reads it.
  bool is_current = false;
  /// The stream has yet to pass some of the earlier rows, which may therefore be unsent.
  bool awaits_earlier_rows = false;
  std::string point = {};  ///< Its VerifiedPoint, as stored; only in the list of one pipeline.
  WallTime absent_since{};

  /// Nothing unless the table's receipts have begun.
  std::optional<TableReceipts> receipts() const;
};

/// Whether the key has got another type since the verified point, so that no receipt may match.
bool has_converted_key(const CandidateTable& table, const RegisteredTable& known);

/// Lists the tables of one pipeline, or of all if `slot` is empty.
std::string registered_tables_sql(const std::string& slot);
std::vector<RegisteredTable> take_registered_tables(const QueryResult& rows);

/// For `init`: registers the pipeline, and begins the receipts of these tables at the slot's
/// position. Run it once the slot exists, if `init` creates one, and only for a pipeline that is
/// not registered. It reads the newest rows of each table.
std::string register_pipeline_sql(const PipelineConfig& config,
                                  const std::vector<CandidateTable>& tables);
/// The condition that the pipeline's marker is there, which shows that no receipts were lost.
std::string has_marker_sql(const std::string& slot);
/// Ends with a semicolon.
std::string write_marker_sql(const std::string& slot);

/// An expression for the value of receipt_pipelines.slot_kind; NULL if there is no such slot.
std::string slot_kind_sql(const std::string& slot);

/// Makes the receipts begin anew at the next start, after something else has sent rows.
std::string restart_receipts_sql(const std::string& slot);
/// Deletes all that is stored of the pipeline.
std::string unregister_pipeline_sql(const std::string& slot);

/// Records the present rows without a receipt as earlier rows, and sets the table's first second.
/// The rows from `keep_from` to `keep_until` are left out, because they are known to be missing.
/// The floor rises above those, since they may have been sent without receipts meanwhile.
std::string begin_receipts_sql(const TableReceipts& table, Second keep_from = kEndOfTime,
                               Second keep_until = kEndOfTime);

/// Brings the registered tables in line with the catalog; empty if they agree. The receipts of a
/// new table cover all its rows, unless `anew` says that those may have been sent without receipts.
std::string align_registry_sql(const std::string& slot, const std::vector<CandidateTable>& tables,
                               const std::vector<RegisteredTable>& registered, bool anew);

}  // namespace outrider
