// TableOwnership keeps a pipeline from polling a table that another file's pipeline owns.
//
// The owner of a polled table is its row in outrider.owners. A claim reads the rows of the table
// and of its relatives, judges them by objection_to(), and then writes the table's own. Relays of
// one pipeline poll side by side, so one that later finds another profile there knows that they
// disagree. Pure: the caller runs the statements. Errors are of kind `configuration`.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/query_result.h"
#include "postgres/peers/pipeline_profile.h"

namespace outrider {

class TableOwnership {
 public:
  explicit TableOwnership(const PipelineConfig& config);

  /// Reads the owners of these tables, for judge().
  static std::string owners_sql(const std::vector<QualifiedName>& tables);
  Result<> judge(const QueryResult& owners) const;

  /// Returns the statement that records the pipeline as the table's owner, unless `owners` shows
  /// that already. It gives no row if another relay has written since, and the claim begins again.
  std::optional<std::string> claim_sql(const QualifiedName& table, const QueryResult& owners);
  void claimed(const QualifiedName& table) { claimed_.insert(table); }

  /// The aspects in which another relay has changed the row of the table that was claimed last.
  const std::vector<std::string>& differences() const { return differences_; }

 private:
  PipelineProfile profile_;
  std::vector<PipelineProfile> of_file_;  ///< Between these, PollingClaim decides.
  std::set<QualifiedName> claimed_;
  std::vector<std::string> differences_;
};

}  // namespace outrider
