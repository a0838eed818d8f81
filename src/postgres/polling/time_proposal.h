// Proposes the columns that say when a row was written and when it is due, and doubts named ones.
//
// A usual name only makes a candidate, which is then tried on its default and a sample of the rows.
// Calls with a session block for a few seconds at most. A table that cannot be read counts as
// empty.
#pragma once

#include <optional>
#include <string>

#include "postgres/client/sql_session.h"
#include "postgres/table/table_description.h"

namespace outrider {

class TimeProposal {
 public:
  /// `session` and `pipeline` outlive it.
  TimeProposal(SqlSession& session, QualifiedName table, TableDescription description,
               const PipelineConfig& pipeline);

  /// The column that says when a row was written: the named one, or else one that passes the trial.
  const ColumnTraits* insertion_time() const;

  /// Proposes cleanup.time_column, or says that the named column is NULL in some rows.
  std::optional<Error> advice_on_insertion_time() const;
  /// Proposes due_column. `waits` is the SQL condition that a row may be unsent.
  std::optional<Error> advice_on_due_time(const std::string& waits) const;

 private:
  struct TimeCounts;

  TimeCounts count_times(const ColumnTraits& column, const std::string& waits = "true") const;
  const ColumnTraits* tried_insertion_time() const;
  const ColumnTraits* tried_due_time(const std::string& waits) const;
  std::optional<Error> null_times_warning(const ColumnTraits& named) const;

  SqlSession& session_;
  QualifiedName table_;
  TableDescription description_;
  const PipelineConfig& pipeline_;
};

/// For the relay, which reads no sample for this: proposes only a time that every new row must
/// have.
std::optional<Error> unnamed_time_warning(const QualifiedName& table,
                                          const TableDescription& description,
                                          const PipelineConfig& pipeline);

}  // namespace outrider
