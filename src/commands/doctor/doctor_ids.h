// The check that no two outboxes can send the same id to one topic.
//
// A consumer that deduplicates by id would drop one of the two events. Only numeric ids are assumed
// to collide, unless the tables share a sequence. The check covers this pipeline's existing tables
// and those of the pipelines that doctor has already checked. Pure.
#pragma once

#include <string>
#include <vector>

#include "commands/doctor/doctor_check.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// An outbox table whose ids are numbers.
struct NumberedOutbox {
  std::string pipeline;
  std::string table;  ///< The table's name, quoted for SQL.
  /// Identifies the source of the ids; equal for tables that share a sequence.
  std::string counter;
  /// A key that is equal for tables whose records share a topic and cannot be told apart by a
  /// consumer.
  std::string audience;
  std::string topic;  ///< The topic name, with "*" for each part that depends on the row.
};

/// Returns SQL that lists the numeric columns of the outbox tables, each with its sequence. The
/// query does not lock the tables.
std::string numeric_columns_statement(const DoctorInput& in);
std::vector<NumberedOutbox> numbered_outboxes(const DoctorInput& in, const QueryResult& columns);

Outcome check_ids_differ(const DoctorInput& in);

}  // namespace outrider
