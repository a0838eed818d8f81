// Keeps two pipelines of one file from polling the same rows, which would split the events between
// their destinations.
//
// Only the server knows partitions and children, what a regular expression matches, and whether two
// dsns lead to one database. So each polling pipeline of a process announces a PollingClaim, and
// checks every table that it examines against the others'. Copies of a pipeline run in other
// processes, and share its work. Thread: loop. Errors are `configuration`, and name both pipelines.
#pragma once

#include <string>

#include "outrider/base/result.h"
#include "outrider/route/table_rule.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

/// What a conninfo says of the database, without role and options.
std::string database_address(const std::string& conninfo);
/// The error for two pipelines that both poll `what`.
Error polled_twice(const std::string& one, const std::string& other, const std::string& what);

class PollingClaim {
 public:
  PollingClaim(std::string pipeline, TableRule rule, const std::string& conninfo);
  ~PollingClaim();
  PollingClaim(const PollingClaim&) = delete;
  PollingClaim& operator=(const PollingClaim&) = delete;

  /// From now on other pipelines are checked against this one.
  void announce();
  /// Withdraws the claim. After a failure it still blocks pipelines that have not started polling,
  /// so that two conflicting pipelines that start together both fail.
  void retire(bool failed);

  /// Fails if another pipeline polls the table, or an ancestor or descendant. `running` means that
  /// this pipeline is already polling.
  Result<> check(const QualifiedName& table, const PollingFacts& facts, bool running);

 private:
  const std::string pipeline_;
  const TableRule rule_;
  const std::string address_;
  std::string database_;  ///< PollingFacts::database, once it is known.
  bool failed_ = false;
};

}  // namespace outrider
