// The check that no two outboxes can send the same id to one topic.
//
// A consumer that deduplicates by id would drop one of the two events. Only ids that are numbers
// are suspect, and not if the tables draw them from one sequence. The tables are those that were
// found in the database, and those of the pipelines that doctor has looked at before. Pure.
#pragma once

#include <string>
#include <vector>

#include "commands/doctor/doctor_check.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// An outbox table whose ids are numbers.
struct NumberedOutbox {
  std::string pipeline;
  std::string table;     ///< In SQL syntax.
  std::string counter;   ///< The same for tables that draw their ids from one sequence.
  std::string audience;  ///< Equal for tables whose records share a topic and cannot be told apart.
  std::string topic;     ///< A star stands for each part that depends on the row.
};

/// Asks for the numeric columns of the tables in `in.server`, each with its sequence. No locks.
std::string numeric_columns_statement(const DoctorInput& in);
std::vector<NumberedOutbox> numbered_outboxes(const DoctorInput& in, const QueryResult& columns);

Outcome check_ids_differ(const DoctorInput& in);

}  // namespace outrider
