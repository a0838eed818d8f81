#include "commands/shared/database/intended_target.h"

#include <fmt/format.h>

#include <string>

#include "base/text.h"
#include "commands/shared/database/dsn_parts.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

Result<> check_same_database(SqlSession& session, const PipelineConfig& pipeline,
                             const std::string& connected) {
  // If source.dsn cannot be resolved, do not check that --dsn names the same database: the
  // administrator may lack the environment variables that source.dsn refers to.
  const std::string wanted =
      parameters_without_passwords(pipeline.source.dsn).value_or(ConninfoParameters())["dbname"];
  if (wanted.empty() || wanted == connected) return {};
  // Accept a database name that the server does not know: it may be a pooler's alias.
  OUTRIDER_TRY(const QueryResult known,
               session.query("SELECT 1 FROM pg_catalog.pg_database WHERE datname = " +
                             quote_literal(wanted)));
  if (known.rows.empty()) return {};
  return fail(
      ErrorKind::configuration,
      fmt::format(R"(--dsn leads to database "{}", but the relay reads "{}" (source.dsn))",
                  connected, wanted),
      fmt::format("put {} in --dsn, or correct source.dsn", conninfo_text({{"dbname", wanted}})));
}

Result<> check_table_spelling(const std::string& typed, const ServerFacts& facts) {
  const Result<QualifiedName> folded = parse_table_name(typed);
  if (!folded || facts.find_table(*folded) != nullptr) return {};
  for (const QualifiedName& near : facts.near_names) {
    const std::string unquoted = near.schema + "." + near.table;
    if (near == *folded || (typed != unquoted && "public." + typed != unquoted)) continue;
    return fail(ErrorKind::configuration,
                fmt::format("without double quotes, {} means a new table {}, not the existing {}",
                            typed, quote_table_name(*folded), quote_table_name(near)),
                fmt::format("write {} in --table or outbox.tables, or lower case for a new table",
                            quote_doubling(quote_table_name(near), '\'')));
  }
  return {};
}

}  // namespace

Result<> check_intended_target(SqlSession& session, const PipelineConfig& pipeline,
                               const ServerFacts& facts) {
  OUTRIDER_TRY(check_same_database(session, pipeline, facts.database));
  for (const std::string& typed : pipeline.outbox.tables) {
    OUTRIDER_TRY(check_table_spelling(typed, facts));
  }
  return {};
}

}  // namespace outrider
