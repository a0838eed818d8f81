// MarkProposal: how an existing outbox seems to tell its sent rows from the waiting ones.
//
// It goes by the usual names of columns and status values, and tries them on a sample. `init` and
// doctor only print it, since a wrong guess would skip events or send the table's history again.
// Calls block. What cannot be read within a few seconds is left out of the proposal.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "postgres/client/brief_look.h"
#include "postgres/polling/bookkeeping.h"
#include "postgres/table/table_description.h"

namespace outrider {

struct MarkProposal {
  /// The column that would decide, or empty if the table seems to have no marks.
  const std::string& column() const {
    return marks.status_column.empty() ? marks.sent_column : marks.status_column;
  }
  /// The options as flags. A value that is not known is left empty, which the loader refuses.
  std::string flags(const PipelineConfig& pipeline) const;
  /// A sentence about `other_values` that begins with "; ", or nothing.
  std::string note_on_others() const;

  MarkConfig marks;
  std::vector<std::string> other_values;   ///< Of the status: neither waiting nor sent.
  std::string waits = "true";              ///< The SQL condition that a row may still wait.
  std::vector<ColumnTraits> columns = {};  ///< Of the table.
};

/// If `named` names columns, they are taken as they are, and only the rest is found out.
MarkProposal propose_marks(SqlSession& session, const QualifiedName& table,
                           const MarkConfig& named);

/// Says where the configuration and the marks that the table seems to have differ, gravest first.
std::vector<Error> advise_on_marks(SqlSession& session, const QualifiedName& table,
                                   const Bookkeeping& book, const PipelineConfig& pipeline);

}  // namespace outrider
