// NewTable: a logged table that `outrider init` is about to create.
//
// Logical subscribers will need the same table, and backups the privilege to read it. The table is
// not in the catalog yet, so its definition is parsed from the scripts in sql/, which have one
// column per line. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/model/change.h"

namespace outrider {

struct NewTable {
  QualifiedName name;
  std::string columns;               ///< The columns and constraints, on one line.
  std::string identity_column = {};  ///< The column with a sequence; empty if there is none.
  bool partitioned = false;
};

/// Returns the logged tables that a script from sql/ creates. `outbox` names the table that the
/// script takes from psql variables; if it is empty, that table is omitted.
std::vector<NewTable> tables_created_by(std::string_view sql, const QualifiedName& outbox = {});

}  // namespace outrider
