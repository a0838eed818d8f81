// The part of `outrider init --all-tables`: a publication of the inserts into all tables.
//
// Such a publication has a tenant's table from its creation on, so no migration alters it or waits
// for it. Only pgoutput reads it. Init never replaces a publication: others may read it, and a slot
// cannot decode a row that was written while it was missing. Pure. Errors: configuration.
#pragma once

#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Whether --all-tables applies to the pipeline: it reads the WAL and has a table pattern.
bool suits_all_tables(const PipelineConfig& pipeline);

/// Whether the database has the publication that --all-tables creates.
bool has_all_tables_publication(const ServerFacts& facts);

/// Fails if the pipeline would not read that publication, or if it cannot just be created.
Result<> check_all_tables(const SourceConfig& source, const ServerFacts& facts);

/// The statement fails if another kind of publication has the name.
InitStatement all_tables_statement(const SourceConfig& source);

}  // namespace outrider
