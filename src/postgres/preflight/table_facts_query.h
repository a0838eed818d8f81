// The catalogue's question behind TableFacts: one statement, and what its rows say.
//
// Pure; asked over the control connection by StreamWatch. By names and type OIDs of the stream's
// Relation, so that a column which is gone by now still has a type. No errors: what the catalogue
// does not know stays at its default.
#pragma once

#include <string>

#include "core/model/change.h"
#include "core/model/table_facts.h"
#include "postgres/client/query_result.h"

namespace outrider {

std::string table_facts_sql(const Relation& relation);

/// `rows` of that statement for that relation.
TableFacts take_table_facts(const Relation& relation, const QueryResult& rows);

}  // namespace outrider
