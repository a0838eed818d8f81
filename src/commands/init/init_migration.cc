#include "commands/init/init_migration.h"

#include <cstdio>
#include <string>

#include "commands/shared/database/admin_session.h"
#include "postgres/schema/init_all_tables.h"
#include "postgres/schema/init_polling.h"
#include "postgres/schema/init_receipts.h"
#include "postgres/schema/migration_sql.h"

namespace outrider {
namespace {

Result<> fit_to_polled_tables(const InitTarget& target, InitOptions& options,
                              std::vector<Error>& warnings) {
  OUTRIDER_TRY(const auto session, open_admin_session(target.conninfo, "outrider_init", "--dsn"));
  ServerFacts facts;
  OUTRIDER_TRY(read_catalogue(*session, target.pipeline, facts));
  OUTRIDER_TRY(examine_polled_tables(*session, facts, target.pipeline, options, warnings));
  // Each environment has other tenants.
  options.polled_matches.clear();
  return {};
}

}  // namespace

Result<> print_migration(const std::vector<InitTarget>& targets, const InitOptions& options,
                         const InitFlags& flags, std::vector<Error>& warnings) {
  std::vector<InitStatement> statements;
  for (const InitTarget& target : targets) {
    if (!target.database.empty()) {
      return fail(ErrorKind::configuration,
                  "a migration is for one database, and the pipelines read several",
                  "print one for each pipeline, with --pipeline NAME");
    }
    const PipelineConfig& pipeline = target.pipeline;
    InitOptions own = options;
    own.all_tables = flags.all_tables && suits_all_tables(pipeline);
    own.receipts = plan_receipts(pipeline, own);
    if (pipeline.source.mode == SourceMode::polling && !flags.dsn.empty()) {
      OUTRIDER_TRY(fit_to_polled_tables(target, own, warnings));
    }
    OUTRIDER_TRY(const std::vector<InitStatement> more, init_statements(pipeline, own));
    statements.insert(statements.end(), more.begin(), more.end());
  }
  OUTRIDER_TRY(const std::string sql, migration_sql(statements, options));
  std::fputs(sql.c_str(), stdout);
  return {};
}

}  // namespace outrider
