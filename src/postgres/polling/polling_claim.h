// Keeps two pipelines of one configuration file from polling the same rows, which would split the
// events between their destinations.
//
// The configuration alone cannot show an overlap: only the server knows a table's partitions and
// children, what a pattern matches, and whether two DSNs lead to one database. So each polling
// pipeline registers a PollingClaim, and checks its tables against the other claims of its thread.
// Replicas of a pipeline run in other relays, so they can still share its work. Thread: loop.
// Errors are of kind `configuration`, and name both pipelines.
#pragma once

#include <string>

#include "base/result.h"
#include "core/route/table_rule.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

/// Returns the service, host, port and database name of a conninfo, as a key for comparison.
std::string database_address(const std::string& conninfo);
/// Returns the configuration error for two pipelines that poll the same tables, named by `what`.
Error polled_twice(const std::string& one, const std::string& other, const std::string& what);

class PollingClaim {
 public:
  PollingClaim(std::string pipeline, TableRule rule, const std::string& conninfo);
  ~PollingClaim();
  PollingClaim(const PollingClaim&) = delete;
  PollingClaim& operator=(const PollingClaim&) = delete;

  /// Registers this pipeline's tables, so that other pipelines of the relay cannot poll them too.
  void announce();
  /// Lets other pipelines poll this pipeline's tables. If `failed`, pipelines that have not started
  /// polling are still rejected, so that two conflicting pipelines that start together both fail.
  void retire(bool failed);

  /// Fails if another pipeline polls the table, or an ancestor or descendant. `running` means that
  /// this pipeline is already polling.
  Result<> check(const QualifiedName& table, const PollingFacts& facts, bool running);

 private:
  const std::string pipeline_;
  const TableRule rule_;
  const std::string address_;
  std::string database_;  ///< The database's identity as the server reports it, once it is known.
  bool failed_ = false;
};

}  // namespace outrider
