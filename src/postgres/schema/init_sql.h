// The statements that prepare a database for the relay: what `outrider init` prints or applies.
//
// Each statement stands alone and can be run twice. The order matters: role, tables, publication,
// slot (a slot decodes with the publication as it was when the WAL was written). The slot comes
// last and in a transaction of its own: the server refuses to make one in a transaction that has
// written. Indexes on existing tables come last too, and are built concurrently.
// Pure; errors are `configuration` (a table name that cannot be read, a server without
// logical decoding). Who may run them differs between services, so they are tried, not predicted.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "postgres/polling/polled_table.h"
#include "postgres/preflight/preflight.h"
#include "postgres/schema/new_tables.h"
#include "postgres/schema/run_statement.h"
#include "postgres/schema/script_block.h"

namespace outrider {

using HelperNames = std::set<std::string, std::less<>>;

/// What `init` does about receipts (init_receipts.h).
struct ReceiptPlan {
  bool registers = false;
  bool unregisters = false;
  bool is_examined = false;  ///< The database was asked.
  bool is_registered = false;
  std::string left_out;                   ///< Why the pipeline gets none, if that is worth saying.
  std::vector<std::string> table_advice;  ///< Statements for the user's own tables, never run.
};

struct InitOptions {
  std::string database = {};            ///< For GRANT CONNECT; empty: leave the grant out.
  std::string role = "outrider_relay";  ///< Empty: no role.
  Plugin plugin = Plugin::pgoutput;     ///< For the slot, where source.plugin is automatic.
  bool create_tables = true;            ///< Outbox tables that are missing, in the default layout.
  bool create_slot = true;
  bool event_trigger = false;
  bool has_generated = false;  ///< A new publication carries generated columns.
  bool all_tables = false;    ///< For pipelines with a pattern (init_all_tables.h).
  HelperNames helpers = {};   ///< Files of sql/ to install too (init_helpers.h).
  bool helpers_only = false;  ///< Those and nothing else.
  std::string app_role = {};  ///< Gets what an application needs of all that; empty: nobody.
  std::vector<PolledTable> polled_tables = {};     ///< Present now, listed or not.
  std::vector<QualifiedName> polled_matches = {};  ///< Present now (init_polling.h).
  std::vector<QualifiedName> existing = {};        ///< The outbox tables that are known to exist.
  bool has_slot = false;                           ///< With polling, a change-over is to come.
  bool minimal_grants = false;                     ///< See init_grants.h.
  ReceiptPlan receipts = {};
  bool has_subscribers = false;  ///< A publication carries each new table of ours to them.
  bool lacks_version = false;    ///< The dead-letter table has none, as after a schema dump.
  std::string payload_type = {};  ///< Of a new table; empty: what suits the pipeline.
  std::optional<bool> delete_at_once = {};  ///< Of outrider.emit(); nothing: as it is installed.
  bool is_published_early = false;  ///< The pipeline is new, although its publication exists.

  /// Whether to install what that file of sql/ has.
  bool wants(std::string_view helper, bool by_default) const {
    return helpers.contains(helper) || (by_default && !helpers_only);
  }
};

/// Whether events are messages of the prefix that outrider.emit_message() has.
bool needs_message_functions(const PipelineConfig& pipeline);

/// Whether the pipeline's dead letters go to a table in the source's own database.
bool keeps_dead_letters_here(const PipelineConfig& pipeline);

/// Whether it needs a checkpoint table in the database of delivery.checkpoint_dsn.
bool keeps_checkpoints_elsewhere(const PipelineConfig& pipeline);

enum class InitPart : std::uint8_t {
  role,
  grant,
  app_grant,
  ownership,
  schema,
  table,
  index,
  functions,
  dead_letters,
  registration,  ///< Of the pipeline's receipts, or their removal.
  publication,
  all_tables,     ///< A publication too, but a superuser's.
  event_trigger,  ///< Optional: does nothing where the role may not create one.
  slot,
};

struct InitStatement {
  InitPart part;
  std::string purpose;  ///< One line, for the comment or the progress report.
  std::string sql;      ///< Without the final semicolon.
  /// A query with a row where all of it is there and nothing need be done. Empty: it always runs.
  std::string present;
  bool alone = false;            ///< Not inside a transaction with others.
  /// If set, `sql` is only for a migration, and these build an index concurrently (init_index.h).
  std::vector<std::string> index_steps = {};
  /// As `sql` without its grants to the application, whose role a migration may not find.
  std::string ungranted_sql = {};
  std::vector<NewTable> tables = {};  ///< What it creates, if that is missing.
  std::string installed = {};         ///< As `present`, for a helper that is always replaced.
  std::string additions = {};         ///< As `installed`, for what a later release has added.
  /// The pipeline works without it, so init does not fail if it is left for an administrator.
  bool is_extra = false;
  /// Set if it assumes our layout of that table. A migration runs it only if it made the table.
  std::optional<QualifiedName> new_table = {};
};

Result<std::vector<InitStatement>> init_statements(const PipelineConfig& pipeline,
                                                   const InitOptions& options);

/// A query with a row if the relation `c` exists.
std::string relation_present(const std::string& schema, const std::string& name);

/// DO with a dollar quote that the body does not contain.
std::string do_block(const std::string& body);

/// What stands between the brackets of CREATE TABLE, one column a line.
std::string outbox_definition(const PipelineConfig& pipeline, const InitOptions& options,
                              bool partitioned);

/// A query with a row if the table was prepared for polling.
std::string polled_present_sql(const QualifiedName& table);

/// What a table that is polled needs beside its columns: indexes and the view of dead rows
/// (init_polling.cc).
void add_polling_statements(const QualifiedName& table, const PipelineConfig& pipeline,
                            const InitOptions& options, std::vector<InitStatement>& statements);

/// The statement and its purpose, as part of a psql script.
std::string psql_text(const InitStatement& statement);

/// Text with its line breaks escaped, so that no name in it ends a comment.
std::string as_comment_text(std::string_view text);

/// All of them as a psql script, with the comment lines of `notice` ahead of the first.
Result<std::string> init_sql(const PipelineConfig& pipeline, const InitOptions& options,
                             std::string_view notice = {});

}  // namespace outrider
